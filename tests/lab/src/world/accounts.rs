//! The account and the VPC of each resource, and what other accounts see of it.

use super::{IdKind, Refusal, World};
use std::collections::BTreeMap;

impl World {
    /// Gives a route table, an Elastic IP (by its allocation), an instance or an interface to an account.
    pub fn set_owner(&mut self, id: &str, account: &str) {
        self.owners.insert(id.to_owned(), account.to_owned());
    }

    /// The account of a resource. A volume belongs to the account of its instance.
    pub fn owner(&self, id: &str) -> &str {
        self.owners.get(&id.replacen("vol-", "i-", 1)).unwrap_or(&self.account)
    }

    /// Puts a route table, an instance, an interface or a gateway into a VPC.
    pub fn set_vpc(&mut self, id: &str, vpc: &str) {
        match self.tables.get_mut(id) {
            Some(table) => table.vpc = vpc.to_owned(),
            None => drop(self.vpcs.insert(id.to_owned(), vpc.to_owned())),
        }
    }

    pub fn vpc_of(&self, id: &str) -> &str {
        self.tables.get(id).map(|table| &table.vpc).or(self.vpcs.get(id)).unwrap_or(&self.vpc)
    }

    /// Makes an account a participant of a VPC. It can read the owner's route tables, without their tags.
    pub fn share_vpc(&mut self, vpc: &str, participant: &str) {
        self.participants.entry(vpc.to_owned()).or_default().insert(participant.to_owned());
    }

    /// Whether the describes of this account show the resource.
    pub(crate) fn is_visible(&self, id: &str, account: &str) -> bool {
        let participants = self.tables.get(id).and_then(|table| self.participants.get(&table.vpc));
        self.owner(id) == account || participants.is_some_and(|all| all.contains(account))
    }

    /// Refuses a change of another account's resource.
    pub(crate) fn check_owner(&self, kind: IdKind, id: &str, account: &str) -> Result<(), Refusal> {
        if self.owner(id) == account {
            Ok(())
        } else if self.is_visible(id, account) {
            Err(Refusal::denied(&format!("{id} belongs to another account")))
        } else {
            Err(Refusal::not_found(kind, id))
        }
    }

    /// The tags of a resource as this account sees them. Only the owner sees any.
    pub(crate) fn tags(&self, id: &str, account: &str) -> &BTreeMap<String, String> {
        static NO_TAGS: BTreeMap<String, String> = BTreeMap::new();
        let table = self.tables.get(id).map(|row| &row.tags);
        let instance = self.instances.get(id).map(|row| &row.tags);
        let interface = self.interfaces.get(id).map(|row| &row.tags);
        let tags = table.or(instance).or(interface).or(self.addresses.tags.get(id));
        tags.filter(|_| self.owner(id) == account).unwrap_or(&NO_TAGS)
    }

    /// Sets or removes a tag of a route table, an instance, an interface or an Elastic IP (by its allocation).
    pub fn set_tag(&mut self, id: &str, key: &str, value: Option<&str>) -> Result<(), Refusal> {
        let address =
            self.allocation(id).is_ok().then(|| self.addresses.tags.entry(id.to_owned()).or_default());
        let table = self.tables.get_mut(id).map(|row| &mut row.tags);
        let instance = self.instances.get_mut(id).map(|row| &mut row.tags);
        let interface = self.interfaces.get_mut(id).map(|row| &mut row.tags);
        let unknown = || Refusal::new("InvalidID", 400, format!("The ID '{id}' is not valid"));
        let tags = table.or(instance).or(interface).or(address).ok_or_else(unknown)?;
        match value {
            Some(value) => tags.insert(key.to_owned(), value.to_owned()),
            None => tags.remove(key),
        };
        Ok(())
    }
}
