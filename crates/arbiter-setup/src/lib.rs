//! Writes the files of a new installation. No running node needs any of this.

#[cfg(feature = "discover")]
pub mod discover;
#[cfg(feature = "discover")]
pub mod init;
pub mod tunnels;
