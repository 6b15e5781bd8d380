//! `role` and `external_id`, which gateways, routes and addresses have alike.

use crate::keys::{Holds::*, Key};
use crate::reader::Table;
use crate::writer::Page;
use arbiter_core::policy::Role;

pub(super) const ROLE: Key =
    Key::new("role", Form("the ARN of an IAM role"), "arn:aws:iam::444455556666:role/route-arbiter")
        .or("the node's own credentials");
pub(super) const EXTERNAL_ID: Key = Key::new("external_id", Text, "vpn");

pub(super) fn read(table: &mut Table<'_, '_>, on_premises: bool) -> Option<Role> {
    let (arn, external_id) = (table.text(ROLE), table.text(EXTERNAL_ID).map(str::to_owned));
    if external_id.is_some() && !table.has(ROLE) {
        table.missing(ROLE);
    }
    if on_premises && arn.is_some() {
        table.error(ROLE.field, "`role` is for EC2 only", "leave it out");
    }
    Some(Role { arn: arn?.to_owned(), external_id })
}

pub(super) fn write(role: Option<&Role>, page: &mut Page) {
    page.some(ROLE, role.map(|role| &role.arn));
    page.some(EXTERNAL_ID, role.and_then(|role| role.external_id.as_ref()));
}
