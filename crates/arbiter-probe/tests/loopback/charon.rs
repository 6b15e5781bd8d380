//! A fake strongSwan daemon with a vici socket, which can also misbehave. It encodes messages with its own code.

use crate::negotiation::Negotiator;
use std::io::{Read, Write};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex};

/// A configured connection: its name, the version of IKE, `reauth_time`, and its child SA.
pub type Connection = (&'static str, &'static str, &'static str, &'static str);

/// How the daemon answers.
#[derive(Debug, Clone)]
pub enum Behaviour {
    /// With these child SAs: name, remote host, state.
    Has(Vec<(&'static str, &'static str, &'static str)>),
    /// With this version and these connections.
    Loaded(&'static str, Vec<Connection>),
    /// It opens and closes a tunnel when it is told to.
    Negotiates(Arc<Mutex<Negotiator>>),
    /// It confirms the registration, and then sends these bytes.
    Sends(Vec<u8>),
    Closes,
    /// It accepts connections, and sends nothing.
    Silent,
}

pub struct Charon {
    socket: PathBuf,
    behaviour: Arc<Mutex<Behaviour>>,
}

impl Charon {
    pub fn start(behaviour: Behaviour) -> Self {
        static NUMBER: AtomicU32 = AtomicU32::new(0);
        let number = NUMBER.fetch_add(1, Ordering::Relaxed);
        let name = format!("charon-{}-{number}.vici", std::process::id());
        Self::start_at(std::env::temp_dir().join(name), behaviour)
    }

    pub fn start_at(socket: PathBuf, behaviour: Behaviour) -> Self {
        std::fs::remove_file(&socket).ok();
        let listener = UnixListener::bind(&socket).unwrap();
        let behaviour = Arc::new(Mutex::new(behaviour));
        let shared = Arc::clone(&behaviour);
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let behaviour = shared.lock().unwrap().clone();
                // The prober may close the connection at any time.
                std::thread::spawn(move || answer(stream, &behaviour).ok());
            }
        });
        Self { socket, behaviour }
    }

    pub fn socket(&self) -> &Path {
        &self.socket
    }

    pub fn becomes(&self, behaviour: Behaviour) {
        *self.behaviour.lock().unwrap() = behaviour;
    }
}

impl Drop for Charon {
    fn drop(&mut self) {
        std::fs::remove_file(&self.socket).ok();
    }
}

/// Answers until the prober closes the connection.
fn answer(mut stream: UnixStream, behaviour: &Behaviour) -> std::io::Result<()> {
    const LIST_SAS: &[u8] = b"\0\x08list-sas\x03\x07noblock\0\x03yes\x03\x05child\0\x06tunnel";
    const LIST_CONNS: &[u8] = b"\0\x0alist-conns";
    loop {
        let asked = request(&mut stream)?;
        let reply = match (asked.as_slice(), behaviour) {
            (_, Behaviour::Closes) => return Ok(()),
            (_, Behaviour::Silent) => return stream.read_to_end(&mut Vec::new()).map(|_| ()),
            (b"\0\x07version", Behaviour::Loaded(version, _)) => response(&value("version", version)),
            (b"\0\x07version", _) => response(&value("version", "5.9.8")),
            (b"\x03\x07list-sa" | b"\x03\x09list-conn", _) => packet(&[5]),
            (_, Behaviour::Sends(bytes)) => bytes.clone(),
            (command, Behaviour::Negotiates(it)) => {
                [it.lock().unwrap().obey(command), response(&[])].concat()
            }
            (LIST_SAS, Behaviour::Has(sas)) => {
                let each = sas.iter().enumerate();
                let events = each.flat_map(|(number, (name, remote, state))| sa(number, name, remote, state));
                events.chain(response(&[])).collect()
            }
            (LIST_CONNS, Behaviour::Loaded(_, connections)) => {
                connections.iter().flat_map(connection).chain(response(&[])).collect()
            }
            (LIST_CONNS, _) => response(&[]),
            _ => panic!("not a known request: {asked:?}"),
        };
        stream.write_all(&reply)?;
    }
}

fn request(stream: &mut UnixStream) -> std::io::Result<Vec<u8>> {
    let mut size = [0; 4];
    stream.read_exact(&mut size)?;
    let mut bytes = vec![0; u32::from_be_bytes(size) as usize];
    stream.read_exact(&mut bytes)?;
    Ok(bytes)
}

fn packet(body: &[u8]) -> Vec<u8> {
    [&(body.len() as u32).to_be_bytes(), body].concat()
}

fn response(message: &[u8]) -> Vec<u8> {
    packet(&[&[1], message].concat())
}

fn short(text: &str) -> Vec<u8> {
    [&[text.len() as u8], text.as_bytes()].concat()
}

fn value(key: &str, text: &str) -> Vec<u8> {
    [&[3], short(key).as_slice(), &(text.len() as u16).to_be_bytes(), text.as_bytes()].concat()
}

fn begin(section: &str) -> Vec<u8> {
    [&[1], short(section).as_slice()].concat()
}

/// A list with one item.
fn list(key: &str, text: &str) -> Vec<u8> {
    let item = [&[5], (text.len() as u16).to_be_bytes().as_slice(), text.as_bytes()].concat();
    [&[4], short(key).as_slice(), &item, &[6]].concat()
}

/// The event for one IKE SA with one child SA, as strongSwan 5.9 encodes it.
pub fn sa(number: usize, name: &str, remote: &str, state: &str) -> Vec<u8> {
    let body = [
        [&[7], short("list-sa").as_slice()].concat(),
        begin("home"),
        value("uniqueid", &number.to_string()),
        value("state", "ESTABLISHED"),
        value("remote-host", remote),
        begin("child-sas"),
        begin(&format!("{name}-{number}")),
        value("name", name),
        value("uniqueid", &(number + 1).to_string()),
        value("state", state),
        value("bytes-in", "3000"),
        value("packets-in", "30"),
        value("bytes-out", "200"),
        value("packets-out", "2"),
        list("local-ts", "172.16.0.0/16"),
        vec![2, 2, 2],
    ];
    packet(&body.concat())
}

/// The event for an IKE SA that still works on a child SA. The SPI of the responder is zero until it has answered.
pub fn unfinished_sa(state: &str, responder_spi: u64, task: &str) -> Vec<u8> {
    let body = [
        [&[7], short("list-sa").as_slice()].concat(),
        begin("home"),
        value("state", state),
        value("initiator-spi", "5f1c09a2b7d3e480"),
        value("responder-spi", &format!("{responder_spi:016x}")),
        list("tasks-active", task),
        begin("child-sas"),
        vec![2, 2],
    ];
    packet(&body.concat())
}

/// The event for one connection, as strongSwan 5.9 encodes it.
pub fn connection((name, version, reauth_time, child): &Connection) -> Vec<u8> {
    let body = [
        [&[7], short("list-conn").as_slice()].concat(),
        begin(name),
        list("remote_addrs", "192.0.2.1"),
        value("version", version),
        value("reauth_time", reauth_time),
        value("rekey_time", "0"),
        begin("local-1"),
        value("class", "pre-shared key"),
        vec![2],
        begin("children"),
        begin(child),
        value("rekey_time", "3060"),
        list("remote-ts", "10.10.0.0/16"),
        vec![2, 2, 2],
    ];
    packet(&body.concat())
}
