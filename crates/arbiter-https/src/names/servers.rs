//! Asks each DNS server of this host for itself. The C library does not say which one was slow.

use simple_dns::{CLASS, Name, Packet, PacketFlag, Question, TYPE, header_buffer};
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::time::Duration;
use tokio::time::Instant;

/// The port of DNS servers.
const PORT: u16 = 53;

/// The C library uses the first three DNS servers only.
const SERVERS_MAX: usize = 3;

/// How long all of them together may take to answer. A working one needs some milliseconds.
const LIMIT: Duration = Duration::from_secs(1);

/// The number of the question, which the answer repeats. Only these servers can answer, because the sockets are connected.
const NUMBER: u16 = 0xa753;

/// The DNS servers in the text of a `resolv.conf`.
pub(super) fn listed(file: &str) -> Vec<SocketAddr> {
    let server = |line: &str| {
        let mut words = line.split_whitespace();
        // A link-local address has a zone, as in `fe80::1%eth0`. Such a server can't be asked here.
        let address: IpAddr =
            words.nth(1).filter(|_| line.trim_start().starts_with("nameserver"))?.parse().ok()?;
        Some(SocketAddr::new(address, PORT))
    };
    file.lines().filter_map(server).take(SERVERS_MAX).collect()
}

/// Those of these servers that don't answer a question for this host. Blocks until all have answered, or for [`LIMIT`].
pub(super) fn silent(servers: &[SocketAddr], host: &str) -> Vec<IpAddr> {
    let asked: Vec<_> = servers.iter().map(|server| (server, ask(*server, host))).collect();
    let end = Instant::now() + LIMIT;
    let silent = asked.into_iter().filter(|(_, socket)| !socket.as_ref().is_ok_and(|it| answers(it, end)));
    silent.map(|(server, _)| server.ip()).collect()
}

fn ask(server: SocketAddr, host: &str) -> io::Result<UdpSocket> {
    let any =
        if server.is_ipv4() { IpAddr::from(Ipv4Addr::UNSPECIFIED) } else { Ipv6Addr::UNSPECIFIED.into() };
    let socket = UdpSocket::bind((any, 0))?;
    socket.connect(server)?;
    socket.send(&question(host).map_err(io::Error::other)?)?;
    Ok(socket)
}

/// Whether an answer arrives before `end`. Its content does not matter.
fn answers(socket: &UdpSocket, end: Instant) -> bool {
    // Not zero, which would mean no limit.
    let left = end.saturating_duration_since(Instant::now()).max(Duration::from_millis(1));
    let mut answer = [0; 512];
    let received = socket.set_read_timeout(Some(left)).and_then(|()| socket.recv(&mut answer));
    received.is_ok_and(|len| header_buffer::id(&answer[..len]).is_ok_and(|id| id == NUMBER))
}

/// A question for the IPv4 addresses of a host.
fn question(host: &str) -> simple_dns::Result<Vec<u8>> {
    // Any answer shows that a server works. So if DNS does not allow this name, the question is for the root.
    let name = Name::new(host).or_else(|_| Name::new("."))?;
    let mut packet = Packet::new_query(NUMBER);
    packet.set_flags(PacketFlag::RECURSION_DESIRED);
    packet.questions.push(Question::new(name, TYPE::A.into(), CLASS::IN.into(), false));
    packet.build_bytes_vec()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_three_name_servers_are_read() {
        let file = "# nameserver 192.0.2.9\nsearch example\nnameserver 192.0.2.1\n nameserver\t2001:db8::1 \n\
                    nameserver fe80::1%eth0\nnameserver 192.0.2.3\nnameserver 192.0.2.4\n";
        let listed: Vec<_> = listed(file).iter().map(|it| it.ip().to_string()).collect();
        assert_eq!(listed, ["192.0.2.1", "2001:db8::1", "192.0.2.3"]);
    }

    #[test]
    fn a_name_that_is_too_long_still_gives_a_question() {
        let asked = question(&"a".repeat(64)).unwrap();
        assert!(Packet::parse(&asked).unwrap().questions[0].qname.get_labels().is_empty());
    }

    #[test]
    fn an_answer_that_is_too_short_does_not_count() {
        let server = UdpSocket::bind("127.0.0.1:0").unwrap();
        let socket = ask(server.local_addr().unwrap(), "ec2.test").unwrap();
        server.send_to(&[0xa7], socket.local_addr().unwrap()).unwrap();
        assert!(!answers(&socket, Instant::now() + LIMIT));
    }

    #[test]
    fn only_the_server_that_does_not_answer_is_silent() {
        // Bound, but never read.
        let dead = UdpSocket::bind("127.0.0.2:0").unwrap();
        let alive = UdpSocket::bind("127.0.0.3:0").unwrap();
        let servers = [dead.local_addr().unwrap(), alive.local_addr().unwrap()];
        let server = std::thread::spawn(move || {
            let mut asked = [0; 512];
            let (len, from) = alive.recv_from(&mut asked).unwrap();
            alive.send_to(&asked[..len], from).unwrap();
            asked[..len].to_vec()
        });
        assert_eq!(silent(&servers, "ec2.test"), [servers[0].ip()]);
        let asked = server.join().unwrap();
        assert_eq!(&asked[2..], b"\x01\0\0\x01\0\0\0\0\0\0\x03ec2\x04test\0\0\x01\0\x01");
    }
}
