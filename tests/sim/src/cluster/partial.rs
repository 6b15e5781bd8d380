//! Faults that lose only some of the forwarded packets. The gateway's own probes meet none of them.

/// What a fault can tell apart. A user's connection needs all of these.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Packet {
    /// A ping, or a small segment of an established connection.
    Small,
    Syn,
    FullSize,
}

impl Packet {
    pub const ALL: [Self; 3] = [Self::Small, Self::Syn, Self::FullSize];
}

/// A packet from the subnet of a route table to a site, and its reply.
#[derive(Debug, Clone, Copy)]
pub struct Exchange<'a> {
    pub table: &'a str,
    pub site: usize,
    pub packet: Packet,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Dropped {
    /// The gateway's firewall drops this subnet in both directions.
    Subnet {
        table: String,
    },
    NewConnections,
    /// The SYNs of connections that a site opens. No probe meets this.
    InboundConnections,
    /// The SYN-ACKs that answer those.
    InboundReplies,
    /// The SYN-ACKs of one service at each site. Nor does any meet this.
    ServiceReplies,
    LargePackets,
    /// The router still attracts the subnet's return traffic, and has no route for it into the tunnel.
    ReturnTraffic {
        table: String,
        site: usize,
    },
    /// The router lets no SYN or SYN-ACK into the tunnel.
    SynsAtRouter,
    /// A hop between the ends of the tunnel is too narrow, and its ICMP is filtered.
    LargeInTunnel,
    /// The gateway has lost its NAT rule, and the site knows no other address of the VPC.
    Unmasqueraded,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct PartialFault {
    pub gateway: usize,
    pub drops: Dropped,
}

impl Dropped {
    pub fn includes_request(&self, exchange: Exchange<'_>) -> bool {
        match self {
            Self::Subnet { table } => table == exchange.table,
            Self::NewConnections => exchange.packet == Packet::Syn,
            Self::LargePackets => exchange.packet == Packet::FullSize,
            Self::InboundConnections
            | Self::InboundReplies
            | Self::ServiceReplies
            | Self::ReturnTraffic { .. }
            | Self::SynsAtRouter
            | Self::LargeInTunnel
            | Self::Unmasqueraded => false,
        }
    }

    /// Whether a packet that the gateway has forwarded gets no reply.
    pub fn includes_forwarded(&self, exchange: Exchange<'_>) -> bool {
        *self == Self::Unmasqueraded || *self == Self::LargeInTunnel && exchange.packet == Packet::FullSize
    }

    pub fn includes_reply(&self, exchange: Exchange<'_>) -> bool {
        match self {
            Self::Subnet { .. } | Self::LargePackets => self.includes_request(exchange),
            Self::LargeInTunnel => self.includes_forwarded(exchange),
            Self::NewConnections
            | Self::InboundConnections
            | Self::InboundReplies
            | Self::ServiceReplies
            | Self::Unmasqueraded => false,
            Self::SynsAtRouter => exchange.packet == Packet::Syn,
            Self::ReturnTraffic { table, site } => table == exchange.table && *site == exchange.site,
        }
    }
}
