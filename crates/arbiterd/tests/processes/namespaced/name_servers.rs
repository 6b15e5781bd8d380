//! A DNS server dies. Each look-up then takes five seconds, and EC2 closes the connections that are still open.

use crate::cluster::{ALL, Cluster, Node, Plan, TWO, has_alarm};
use arbiter_isolation::{execute, in_namespaces_async};
use arbiter_lab::calllog::Outcome;
use arbiter_lab::faults::{Effect, Fault, Silence};
use std::net::{Ipv4Addr, UdpSocket};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// Two DNS servers of this test, in the order in which the hosts ask them.
const FIRST: Ipv4Addr = Ipv4Addr::new(127, 53, 10, 1);
const SECOND: Ipv4Addr = Ipv4Addr::new(127, 53, 10, 2);

/// The longest header and question that is read.
const LONGEST: usize = 512;

/// A DNS server for which each name is this host. It ends when this is dropped.
struct NameServer {
    answers: Arc<AtomicBool>,
    ends: Arc<AtomicBool>,
}

impl NameServer {
    fn start(address: Ipv4Addr) -> Self {
        let socket = UdpSocket::bind((address, 53)).unwrap();
        // So that the thread notices its end.
        socket.set_read_timeout(Some(Duration::from_millis(100))).unwrap();
        let (answers, ends) = (Arc::new(AtomicBool::new(true)), Arc::new(AtomicBool::new(false)));
        let (still_answers, ended) = (Arc::clone(&answers), Arc::clone(&ends));
        std::thread::spawn(move || {
            let mut asked = [0; LONGEST];
            while !ended.load(Ordering::SeqCst) {
                let Ok((len, from)) = socket.recv_from(&mut asked) else { continue };
                if still_answers.load(Ordering::SeqCst) {
                    socket.send_to(&answer(&asked[..len]), from).unwrap();
                }
            }
        });
        Self { answers, ends }
    }

    fn die(&self) {
        self.answers.store(false, Ordering::SeqCst);
    }
}

impl Drop for NameServer {
    fn drop(&mut self) {
        self.ends.store(true, Ordering::SeqCst);
    }
}

/// The answer to a question, as in RFC 1035: for an IPv4 address 127.0.0.1, for others nothing.
fn answer(asked: &[u8]) -> Vec<u8> {
    const HEADER: usize = 12;
    let name = asked[HEADER..].iter().position(|byte| *byte == 0).unwrap();
    let question = &asked[HEADER..HEADER + name + 5];
    let is_v4 = question[name + 1..].starts_with(&[0, 1]);
    let mut answer = [&asked[..2], &[0x81, 0x80, 0, 1, 0, u8::from(is_v4), 0, 0, 0, 0], question].concat();
    if is_v4 {
        // The name of the question, type A, class IN, valid for no time, four bytes.
        answer.extend([0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4, 127, 0, 0, 1]);
    }
    answer
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_route_moves_while_the_first_name_server_is_dead_and_an_alarm_names_it() {
    in_namespaces_async(async {
        let (first, _second) = (NameServer::start(FIRST), NameServer::start(SECOND));
        let mut cluster = Cluster::prepare(&Plan::default()).await;
        let file = cluster.folder().join("resolv.conf");
        std::fs::write(&file, format!("nameserver {FIRST}\nnameserver {SECOND}\n")).unwrap();
        execute("mount", &["--bind", file.to_str().unwrap(), "/etc/resolv.conf"]);
        for member in ALL {
            let mut command = cluster.command(member);
            command.env("AWS_ENDPOINT_URL_EC2", format!("http://ec2.test:{}", cluster.ec2.addr().port()));
            cluster.start_by(member, command);
        }
        cluster.until_well().await;
        first.die();
        // A read uses at least four connections at once.
        let closes = Effect::LoseRequest { silence: Silence::Close };
        cluster.ec2.faults().set(Fault::on("*", closes)).unwrap();
        let lost = |it: &Cluster, member: Node| {
            let calls = it.ec2.calls().since(0).calls;
            let of_it = calls.iter().filter(|call| call.caller.as_deref() == Some(member.access_key()));
            of_it.filter(|call| call.outcome == Outcome::NeverArrived).count()
        };
        let all_lost = async |it: &mut Cluster| ALL.iter().all(|member| lost(it, *member) >= 4).then_some(());
        cluster.until("all connections closed", all_lost).await;
        cluster.ec2.faults().clear();
        cluster.tunnels[0].set_silent(true).await.unwrap();
        cluster.until_on(TWO, "private-1", "tunnel-2").await;
        let named = cluster
            .until_status(TWO, "the alarm", |status| has_alarm(status, "names-slow", &status.leader))
            .await;
        let alarm = named.alarms.iter().find(|alarm| alarm.code == "names-slow").unwrap();
        let says = format!("the DNS server {FIRST} does not answer");
        assert!(alarm.detail.contains(&says), "{}", alarm.detail);
        cluster.check_safety().await;
    })
    .await;
}
