//! The reference case of all examples, tests and demos.

use super::{
    Association, Destination, ElasticIp, Instance, Interface, Origin, Route, RouteTable, Target, World,
};
use std::collections::BTreeMap;

/// The route table of subnet private-1.
pub const TABLE_1: &str = "rtb-468f5222";
/// The route table of subnet private-2.
pub const TABLE_2: &str = "rtb-4b8f522f";
/// The interface of gateway strongswan-1.
pub const INTERFACE_1: &str = "eni-23fbd87a";
/// The interface of gateway strongswan-2.
pub const INTERFACE_2: &str = "eni-2d75e606";
/// The instance of gateway strongswan-1.
pub const INSTANCE_1: &str = "i-0f1e2d3c4b5a69788";
/// The instance of gateway strongswan-2.
pub const INSTANCE_2: &str = "i-08f7e6d5c4b3a2910";
/// The Elastic IP of gateway strongswan-1.
pub const ELASTIC_IP_1: &str = "54.223.192.238";
/// The Elastic IP of gateway strongswan-2.
pub const ELASTIC_IP_2: &str = "54.222.191.34";
/// The network of the data centre: the destination of the route in both tables.
pub const ON_PREMISES: &str = "10.10.0.0/16";

/// The configuration file of the reference case.
const EXAMPLE: &str = include_str!("../../../../cluster.example.toml");

/// The sections of `cluster.example.toml` with these headers, without comments, for the configurations of test clusters.
pub fn example_sections(headers: &[&str]) -> String {
    let (mut text, mut selected) = (String::new(), false);
    for line in EXAMPLE.lines().map(|line| line.split('#').next().unwrap_or_default().trim_end()) {
        let is_header = line.starts_with('[');
        if is_header {
            selected = headers.contains(&line);
        }
        if selected && !line.is_empty() {
            text += if is_header { "\n" } else { "" };
            text += line;
            text += "\n";
        }
    }
    text
}

impl World {
    /// Two gateways in two zones, and two private subnets. Each subnet has a route table, whose route to the data centre points at the
    /// gateway of its own zone.
    pub fn reference() -> Self {
        let vpc = "vpc-0c1d2e3f4a5b69788";
        let mut world = Self::empty("cn-north-1", vpc, "172.16.0.0/16");
        let zones = [
            Zone {
                name: "cn-north-1a",
                table: TABLE_1,
                private: ("private-1", "subnet-0a3c4d5e6f708192a"),
                public: "subnet-0a1b2c3d4e5f60718",
                public_cidr: "172.16.1.0/24",
                private_cidr: "172.16.3.0/24",
                gateway: ("strongswan-1", INSTANCE_1, INTERFACE_1, "172.16.1.157"),
                elastic_ip: (ELASTIC_IP_1, "0a5f4e3d2c1b0a987"),
            },
            Zone {
                name: "cn-north-1b",
                table: TABLE_2,
                private: ("private-2", "subnet-0b4d5e6f708192a3b"),
                public: "subnet-0b2c3d4e5f6071829",
                public_cidr: "172.16.2.0/24",
                private_cidr: "172.16.4.0/24",
                gateway: ("strongswan-2", INSTANCE_2, INTERFACE_2, "172.16.2.126"),
                elastic_ip: (ELASTIC_IP_2, "0b6f5e4d3c2b1a098"),
            },
        ];
        for zone in zones {
            zone.build(&mut world);
        }
        world
    }

    /// A route table with only the VPC's own route.
    pub fn new_table(&self, id: &str, name: &str, subnet: Option<&str>) -> RouteTable {
        let local = Route {
            destination: Destination::V4(self.vpc_cidr.clone()),
            target: Target::Local,
            origin: Origin::CreateRouteTable,
        };
        let associations = subnet.map(|subnet| Association {
            id: format!("rtbassoc-{}", id.trim_start_matches("rtb-")),
            subnet: subnet.to_owned(),
        });
        RouteTable {
            id: id.to_owned(),
            vpc: self.vpc.clone(),
            tags: tagged(name),
            associations: associations.into_iter().collect(),
            routes: vec![local],
        }
    }
}

/// The tag that allows the nodes of the cluster `vpn` to change a resource. The IAM policy requires it.
pub const TAG: (&str, &str) = ("route-arbiter", "vpn");

fn named(name: &str) -> BTreeMap<String, String> {
    BTreeMap::from([("Name".to_owned(), name.to_owned())])
}

fn tagged(name: &str) -> BTreeMap<String, String> {
    let mut tags = named(name);
    tags.insert(TAG.0.to_owned(), TAG.1.to_owned());
    tags
}

/// A zone of the reference case.
struct Zone {
    name: &'static str,
    table: &'static str,
    private: (&'static str, &'static str),
    public: &'static str,
    public_cidr: &'static str,
    private_cidr: &'static str,
    gateway: (&'static str, &'static str, &'static str, &'static str),
    elastic_ip: (&'static str, &'static str),
}

impl Zone {
    fn build(&self, world: &mut World) {
        world.add_subnet(self.public, self.name, self.public_cidr);
        world.add_subnet(self.private.1, self.name, self.private_cidr);

        let (gateway, instance, interface, address) = self.gateway;
        let mut row = Instance::running(instance, self.name, self.public, address);
        row.tags = tagged(gateway);
        world.instances.insert(instance.to_owned(), row);
        let (public_ip, id) = self.elastic_ip;
        let elastic_ip = ElasticIp {
            public_ip: public_ip.to_owned(),
            allocation: format!("eipalloc-{id}"),
            association: format!("eipassoc-{id}"),
        };
        let row = Interface {
            attached_to: Some(instance.to_owned()),
            source_dest_check: false,
            elastic_ip: Some(elastic_ip),
            tags: named(gateway),
            ..Interface::available(interface, self.name, self.public, address)
        };
        world.interfaces.insert(interface.to_owned(), row);
        let route = Route {
            destination: Destination::V4(ON_PREMISES.to_owned()),
            target: Target::Interface(interface.to_owned()),
            origin: Origin::CreateRoute,
        };
        let mut table = world.new_table(self.table, self.private.0, Some(self.private.1));
        table.routes.push(route);
        world.tables.insert(table.id.clone(), table);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::path::Path;

    #[test]
    fn it_matches_the_example_file() {
        let (policy, _) = arbiter_config::parse_policy(Path::new("cluster.example.toml"), EXAMPLE).unwrap();
        let gateways: Vec<_> =
            policy.gateways.iter().map(|it| (it.instance.as_str(), it.interface.as_str())).collect();
        assert_eq!(gateways, [(INSTANCE_1, INTERFACE_1), (INSTANCE_2, INTERFACE_2)]);
        let routes: Vec<_> = policy.routes.iter().map(|it| (it.table(), it.destination())).collect();
        assert_eq!(routes, [(TABLE_1, ON_PREMISES), (TABLE_2, ON_PREMISES)]);
    }

    #[test]
    fn sections_of_the_example_are_found_by_their_headers() {
        let text = example_sections(&["[[path]]"]);
        let path = |n| format!("\n[[path]]\nname = \"tunnel-{n}\"\ngateway = \"strongswan-{n}\"\n");
        assert_eq!(text, path(1) + &path(2));
    }
}
