//! Opens and closes a connection of strongSwan, for a tunnel that two gateways share. No command waits for the peer.

use crate::ipsec::carries;
use crate::strongswan::{Charon, StrongswanError, within};
use crate::vici::{Element, ViciError, elements, value};
use arbiter_core::policy::Connection;
use std::path::Path;
use std::time::Duration;

/// charon answers within milliseconds, unless it is busy with the keys of this very connection.
const ANSWERS_WITHIN: Duration = Duration::from_secs(2);

/// Begins to open all child SAs that are not open. A negotiation that is under way begins anew, because charon waits longer and longer
/// before it repeats a request. Returns false if all were open.
///
/// # Errors
/// strongSwan can't be asked, or has no such connection.
pub async fn open_connection(connection: &Connection) -> Result<bool, StrongswanError> {
    let name = &connection.name;
    with_charon(connection, async |mut charon| {
        let (children, sas) = (children(&mut charon, name).await?, sas(&mut charon, name).await?);
        let mut missing = Vec::new();
        for child in &children {
            if !carries(&sas, child).map_err(|error| charon.unusable(error))? {
                missing.push(child);
            }
        }
        if missing.len() == children.len() && !sas.is_empty() {
            terminate(&mut charon, name).await?;
        }
        for child in &missing {
            let message = [value("ike", name), value("child", child), value("timeout", "-1")].concat();
            charon.ask("initiate", &message).await?;
        }
        Ok(!missing.is_empty())
    })
    .await
}

/// Removes all SAs of the connection. Returns false if it had none.
///
/// # Errors
/// strongSwan can't be asked.
pub async fn close_connection(connection: &Connection) -> Result<bool, StrongswanError> {
    with_charon(connection, async |mut charon| {
        let is_open = !sas(&mut charon, &connection.name).await?.is_empty();
        if is_open {
            terminate(&mut charon, &connection.name).await?;
        }
        Ok(is_open)
    })
    .await
}

/// Checks that strongSwan could open the connection. Changes nothing.
///
/// # Errors
/// strongSwan can't be asked, or has no such connection.
pub async fn connection_preflight(connection: &Connection) -> Result<(), StrongswanError> {
    with_charon(connection, async |mut charon| children(&mut charon, &connection.name).await.map(drop)).await
}

async fn with_charon<T, F>(
    connection: &Connection,
    work: impl FnOnce(Charon) -> F,
) -> Result<T, StrongswanError>
where
    F: Future<Output = Result<T, StrongswanError>>,
{
    let socket = Path::new(&connection.socket);
    within(ANSWERS_WITHIN, socket, async { work(Charon::connect(socket).await?).await }).await
}

async fn sas(charon: &mut Charon, name: &str) -> Result<Vec<Vec<u8>>, StrongswanError> {
    charon.list("list-sas", &value("ike", name), "list-sa").await
}

async fn terminate(charon: &mut Charon, name: &str) -> Result<(), StrongswanError> {
    let message = [value("ike", name), value("force", "yes"), value("timeout", "-1")].concat();
    charon.ask("terminate", &message).await.map(drop)
}

/// The names of the child SAs that the connection is configured with.
async fn children(charon: &mut Charon, name: &str) -> Result<Vec<String>, StrongswanError> {
    let listed = charon.list("list-conns", &value("ike", name), "list-conn").await?;
    let found = child_names(&listed.concat()).map_err(|error| charon.unusable(error))?;
    if found.is_empty() { Err(StrongswanError::NoConnection(name.to_owned())) } else { Ok(found) }
}

/// `{CONNECTION: {children: {CHILD: {}}}}`
fn child_names(message: &[u8]) -> Result<Vec<String>, ViciError> {
    let (mut sections, mut found) = (Vec::<&[u8]>::new(), Vec::new());
    for element in elements(message)? {
        match element {
            Element::Section(section) => {
                if let [_, b"children"] = sections.as_slice() {
                    found.push(String::from_utf8_lossy(section).into_owned());
                }
                sections.push(section);
            }
            Element::SectionEnd => drop(sections.pop()),
            Element::Value(..) | Element::List => {}
        }
    }
    Ok(found)
}
