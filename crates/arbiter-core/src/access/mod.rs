//! The access list: the certificates that the cluster accepts without a CA, the tokens that add one, and who was removed.
//!
//! It has no cryptography. Fingerprints and keys are only compared and kept here.

mod change;
mod list;
#[cfg(test)]
mod tests;
mod unconfirmed;

pub use change::{AccessChange, AccessEvent, AccessRefusal};
pub use list::{
    AccessList, Grantee, Invitation, Person, Role, SecretText, Unconfirmed, is_name_of_root, root_on,
};
