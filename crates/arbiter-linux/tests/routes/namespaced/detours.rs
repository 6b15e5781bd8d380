//! Detours in the real kernel, which says where it would send a packet.

use super::host::{ip, run};
use arbiter_core::rules::proves;
use arbiter_isolation::{execute, in_namespaces};
use arbiter_linux::{
    DETOURS_TABLE, DetourRoutes, LINK, Netlink, check_link, check_own_tunnels, masquerades, present_detours,
    routed_within, set_detours, withdraw,
};
use ipnet::Ipv4Net;
use std::net::Ipv4Addr;
use std::process::Command;

const SITE: Ipv4Net = Ipv4Net::new_assert(Ipv4Addr::new(10, 10, 0, 0), 16);

/// The interface through which a packet from the VPC to the site leaves that came from this one. `None` if it is refused.
fn leaves(from: &str) -> Option<String> {
    let asked = format!("route get 10.10.3.10 from 172.16.3.10 iif {from}");
    let output = Command::new("ip").args(asked.split(' ')).output().unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    let dev = text.split_whitespace().skip_while(|word| *word != "dev").nth(1);
    dev.map(str::to_owned).filter(|_| output.status.success())
}

/// A gateway with its interfaces, and a default route.
fn gateway() {
    for (n, name) in ["vpc", "tunnel", LINK].into_iter().enumerate() {
        ip(&format!("link add {name} type veth peer name far{n}"));
        ip(&format!("link set far{n} up"));
    }
    ip("address add 172.16.1.157/24 dev vpc");
    ip("address add 169.254.100.2/30 dev tunnel");
    ip(&format!("address add 169.254.74.1/24 dev {LINK}"));
    ["vpc", "tunnel", LINK].iter().for_each(|name| drop(ip(&format!("link set {name} up"))));
    std::fs::write("/proc/sys/net/ipv4/ip_forward", "1").unwrap();
    ip("route add default via 172.16.1.1");
}

fn over_link(gateway: u8) -> DetourRoutes {
    DetourRoutes { through: [(SITE, Ipv4Addr::new(169, 254, 74, gateway))].into(), spared: [].into() }
}

/// The rules of the link, from this priority on.
fn add_rules(first: u32) {
    ip(&format!("rule add pref {first} iif {LINK} to 10.10.0.0/16 lookup 7401"));
    ip(&format!("rule add pref {} iif {LINK} to 10.10.0.0/16 unreachable", first + 1));
    ip(&format!("rule add pref {} not iif lo lookup {DETOURS_TABLE}", first + 2));
}

#[test]
fn a_detour_that_other_rules_defeat_is_not_claimed() {
    in_namespaces(|| {
        gateway();
        // An installation with a VTI.
        ip("route add 10.10.0.0/16 dev tunnel table 10");
        ip("route add 10.10.3.0/24 dev tunnel table 10");
        ip("rule add pref 10 lookup 10");
        ip("route add default via 172.16.1.1 table 220");
        ip("rule add pref 220 lookup 220");
        ip("route add 10.10.0.0/16 dev tunnel table 7401");
        add_rules(90);

        run(async {
            let none = DetourRoutes::default();
            let why = check_link(&[SITE], None).await.unwrap_err();
            assert!(why.contains("table 220 sends the link's pings through vpc"), "{why}");
            ip("rule add pref 4 to 169.254.74.0/24 lookup main");
            let why = check_link(&[SITE], None).await.unwrap_err();
            assert!(why.contains("the routing rule 10 takes the packets"), "{why}");
            let why = set_detours(&none, &over_link(2)).await.unwrap_err().why;
            assert!(why.contains("table 10 sends them through tunnel"), "{why}");

            add_rules(5);
            assert_eq!(check_link(&[SITE], None).await, Ok(vec![SITE]));
            assert_eq!(check_own_tunnels(&[SITE]).await, Ok(()));
            set_detours(&none, &over_link(2)).await.unwrap();
            assert_eq!(leaves("vpc").as_deref(), Some(LINK));

            ip("route add 10.10.5.0/24 via 172.16.1.9 table 10");
            let other_site = Ipv4Net::new_assert([10, 10, 5, 0].into(), 24);
            assert_eq!(
                routed_within(&[SITE]).await,
                Ok([SITE, other_site].into()),
                "10.10.3.0/24 is in the same tunnel"
            );

            set_detours(&over_link(2), &none).await.unwrap();
            assert_eq!(ip(&format!("route show table {DETOURS_TABLE}")), "");

            ip("route replace 10.10.0.0/16 via 172.16.1.1 table 7401");
            let why = check_own_tunnels(&[SITE]).await.unwrap_err();
            assert!(why.contains("they leave through vpc"), "{why}");
        });
    });
}

#[test]
fn packets_take_at_most_one_detour() {
    proves("detour.no-loop");
    in_namespaces(|| {
        gateway();
        ip("route add 10.10.0.0/16 dev tunnel");
        run(async {
            let check = || check_link(&[SITE], Some([172, 16, 1, 157].into()));
            assert!(check().await.unwrap_err().contains("table 7400"));
            ip(&format!("rule add pref 92 not iif lo lookup {DETOURS_TABLE}"));
            assert!(check().await.unwrap_err().contains("over the link"));
            ip(&format!("rule add pref 90 iif {LINK} to 10.10.0.0/16 lookup 7401"));
            ip(&format!("rule add pref 91 iif {LINK} to 10.10.0.0/16 unreachable"));
            assert!(check_own_tunnels(&[SITE]).await.unwrap_err().contains("the kernel refuses them"));
            ip("route add 10.10.0.0/16 dev tunnel table 7401");
            assert_eq!(check_own_tunnels(&[SITE]).await, Ok(()));
            assert_eq!(check().await, Ok(vec![SITE]));
            let ways = || ["vpc", LINK].map(leaves);
            let some = |name: &str| Some(name.to_owned());
            assert_eq!(ways(), [some("tunnel"), some("tunnel")]);

            let none = DetourRoutes::default();
            for _ in 0..2 {
                set_detours(&none, &over_link(2)).await.unwrap();
                assert_eq!(present_detours().await, Ok(over_link(2)));
            }
            assert_eq!(ways(), [some(LINK), some("tunnel")]);
            assert!(
                ip("route get 10.10.3.10").contains("dev tunnel"),
                "the gateway's own probes take no detour"
            );
            set_detours(&over_link(2), &over_link(3)).await.unwrap();
            let table = ip(&format!("route show table {DETOURS_TABLE}"));
            assert!(table.contains("via 169.254.74.3") && table.matches(" via ").count() == 1, "{table}");

            // A partner with a part of the site's network has a tunnel of its own.
            ip("route add 10.10.3.0/24 dev vpc table 220");
            ip("rule add pref 220 lookup 220");
            let [partner, part, branch] =
                [[10, 10, 3, 0], [10, 10, 4, 0], [10, 20, 0, 0]].map(|it| Ipv4Net::new_assert(it.into(), 24));
            let ready = check_link(&[branch, partner, part, SITE], None).await;
            assert_eq!(ready, Ok(vec![part, SITE]), "other sites take no detour, and prevent none");
            let mut spared = routed_within(&[SITE]).await.unwrap();
            assert!(spared.remove(&SITE) && ways()[0] == some(LINK));
            let sparing = DetourRoutes { spared, ..over_link(3) };
            set_detours(&over_link(3), &sparing).await.unwrap();
            assert_eq!((present_detours().await.as_ref(), &ways()[0]), (Ok(&sparing), &some("vpc")));
            set_detours(&sparing, &over_link(3)).await.unwrap();
            ip("rule delete pref 220");

            // The reverse path filter asks for the return path to the private host.
            std::fs::write("/proc/sys/net/ipv4/conf/vpc/rp_filter", "2").unwrap();
            assert_eq!(ways(), [some(LINK), some("tunnel")]);
            ip(&format!("rule add pref 93 iif {LINK} unreachable"));
            assert_eq!(
                ways(),
                [None, some("tunnel")],
                "a rule that does not name the site drops each detour"
            );
            assert!(check().await.unwrap_err().contains("name the site's networks"));
            ip("rule delete pref 93");

            // The interface of the tunnel disappears, and its routes with it.
            ip("link delete tunnel");
            assert_eq!(ways(), [some(LINK), None], "no loop, and nothing leaves unencrypted");
            assert_eq!(withdraw(&Netlink).await.unwrap().len(), 1, "as all routes of Route Arbiter");
            ip(&format!("link delete {LINK}"));
            assert!(check().await.unwrap_err().contains("no interface"));
        });
    });
}

#[test]
fn a_connection_that_is_masqueraded_is_noticed() {
    in_namespaces(|| {
        ip("link add tunnel type veth peer name far");
        ip("address add 169.254.100.2/30 dev tunnel");
        ip("address add 172.16.1.157/32 dev lo");
        ["lo", "tunnel", "far"].iter().for_each(|name| drop(ip(&format!("link set {name} up"))));
        ip("route add 10.0.0.0/8 dev tunnel");
        let rules = "table ip nat { chain out { type nat hook postrouting priority srcnat; ip daddr 10.20.0.0/16 masquerade; }; }";
        execute("nft", &[rules]);
        let socket = std::net::UdpSocket::bind("172.16.1.157:0").unwrap();
        ["10.10.0.1:9", "10.20.0.1:9"].iter().for_each(|to| assert_eq!(socket.send_to(b"x", to).unwrap(), 1));
        run(async {
            let (branch, wide) = (
                Ipv4Net::new_assert([10, 20, 0, 0].into(), 16),
                Ipv4Net::new_assert([10, 0, 0, 0].into(), 8),
            );
            assert_eq!(masquerades(&[SITE], &[]).await, Ok(None));
            assert_eq!(masquerades(&[branch], &[wide]).await, Ok(Some([10, 20, 0, 1].into())));
            assert_eq!(masquerades(&[wide], &[branch]).await, Ok(None));
        });
    });
}
