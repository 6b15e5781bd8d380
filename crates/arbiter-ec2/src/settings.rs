//! The settings of the EC2 client. Everything else comes from the standard AWS environment.

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Settings {
    /// The URL of the EC2 API. `None`: from `AWS_ENDPOINT_URL_EC2`, `AWS_ENDPOINT_URL`, the profile, or the region.
    pub endpoint_url: Option<String>,
    /// `None`: from `AWS_REGION`, `AWS_DEFAULT_REGION`, the profile, or the instance that this process runs on.
    pub region: Option<String>,
    /// The timeout of one read, including all its pages and its one repetition.
    pub describe_timeout_ms: u64,
    /// The timeout for TCP and TLS. A mutation that has no connection by then was not sent.
    pub connect_timeout_ms: u64,
    /// Part of the user agent of every call, as `app/NAME`.
    pub app_name: String,
    /// The names or addresses of the cluster's nodes. They lead to the subnets whose routes the nodes need themselves.
    pub node_hosts: Vec<String>,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            endpoint_url: None,
            region: None,
            // A read takes 100 to 500 ms. A reconcile every ten seconds can't wait longer than this.
            describe_timeout_ms: 3_000,
            // Half of the default `call_timeout`: the other half is left for the call itself.
            connect_timeout_ms: 1_000,
            app_name: "route-arbiter".to_owned(),
            node_hosts: Vec::new(),
        }
    }
}
