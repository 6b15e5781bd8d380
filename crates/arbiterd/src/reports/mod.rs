//! Exchanges reports between nodes, over gRPC streams that stay open.

mod receiver;
mod send_errors;
mod sender;

pub(crate) use receiver::{BATCH_BYTES, ReportService};
pub(crate) use send_errors::SendErrors;
pub(crate) use sender::ReportSender;
