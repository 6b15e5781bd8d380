//! What a host with a node knows about it: where it listens, and a certificate for people who look at it there.

use crate::environment::Environment;
use arbiter_config::{Config, TlsFiles};
use arbiter_tls::{Files, Holder};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::{Path, PathBuf};

/// Where the package and the documents put the files of a node.
const FOLDER: &str = "/etc/arbiter";

impl Environment {
    /// Adds the node of this host as the default endpoint. Root uses the node's own key, and others `viewer.crt` beside its configuration.
    ///
    /// Whatever the user has named counts instead. Without a node on this host, nothing changes.
    #[must_use]
    pub fn with_own_node(self) -> Self {
        self.with_node_of(Path::new(FOLDER))
    }

    fn with_node_of(mut self, folder: &Path) -> Self {
        let node = read_node(folder);
        self.endpoint = self.endpoint.or_else(|| node.as_ref().map(|node| listens_at(node).to_string()));
        self.own_node = node.and_then(readable_certificate);

        let own = ["ca.crt", "viewer.crt", "viewer.key"].map(|file| folder.join(file));
        if [&self.ca, &self.certificate, &self.key].iter().all(|given| given.is_none())
            && own.iter().all(|file| std::fs::File::open(file).is_ok())
            && self.own_node.is_none()
        {
            let [ca, certificate, key] = own.map(Some::<PathBuf>);
            (self.ca, self.certificate, self.key) = (ca, certificate, key);
        }
        self
    }
}

fn read_node(folder: &Path) -> Option<Config> {
    let file = folder.join("cluster.toml");
    Some(arbiter_config::load(&file, &arbiter_config::node_of_host(&file)?).ok()?.config)
}

fn readable_certificate(node: Config) -> Option<(Files, Holder)> {
    let TlsFiles { ca, certificate, key } = node.local.tls.files?;
    std::fs::File::open(&key).ok()?;
    Some((Files { ca, certificate, key }, Holder::Node { cluster: node.policy.cluster, id: node.local.id }))
}

/// The address at which this host reaches its own node.
fn listens_at(node: &Config) -> SocketAddr {
    let mut address = node.local.listen;
    match address.ip() {
        IpAddr::V4(ip) if ip.is_unspecified() => address.set_ip(Ipv4Addr::LOCALHOST.into()),
        IpAddr::V6(ip) if ip.is_unspecified() => address.set_ip(Ipv6Addr::LOCALHOST.into()),
        _ => {}
    }
    address
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_node_of_this_host_is_the_default() {
        let folder = tempfile::tempdir().unwrap();
        let put = |name: &str, text: &str| std::fs::write(folder.path().join(name), text).unwrap();
        let found = |environment: Environment| environment.with_node_of(folder.path());
        assert_eq!(found(Environment::default()).endpoint, None, "there is no node");
        let example = include_str!("../../../cluster.example.toml");
        put("cluster.toml", example);
        put("node.env", "AWS_REGION=cn-north-1\nARBITER_NODE=\"strongswan-2\"\n");
        let of_node = found(Environment::default());
        assert_eq!((of_node.endpoint.as_deref(), of_node.key), (Some("172.16.2.126:7400"), None));
        put("cluster.toml", &example.replace("id = 2\n", "id = 2\nlisten = \"0.0.0.0:7401\"\n"));
        assert_eq!(found(Environment::default()).endpoint.as_deref(), Some("127.0.0.1:7401"));
        let named = Environment { endpoint: Some("a:1".to_owned()), ..Environment::default() };
        assert_eq!(found(named).endpoint.as_deref(), Some("a:1"));

        ["ca.crt", "viewer.crt", "viewer.key"].iter().for_each(|file| put(file, ""));
        assert_eq!(found(Environment::default()).key, Some(folder.path().join("viewer.key")));
        let given = Environment { ca: Some("ca".into()), ..Environment::default() };
        assert_eq!(found(given).key, None, "the user's own are not mixed with others");
    }
}
