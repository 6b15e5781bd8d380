//! What a gateway and its router have exchanged by BGP.

use crate::v1;
use arbiter_core::bgp_exchange::{Exchange, RouterSignal};

pub(super) fn write(exchange: &Exchange) -> v1::BgpExchange {
    let signal = match exchange.signal {
        None => v1::RouterSignal::None,
        Some(RouterSignal::NoSiteRoutes) => v1::RouterSignal::NoSiteRoutes,
        Some(RouterSignal::GracefulShutdown) => v1::RouterSignal::GracefulShutdown,
    };
    v1::BgpExchange {
        signal: signal.into(),
        announced: exchange.announced,
        received: exchange.received,
        last_notification: exchange.last_notification.clone(),
    }
}

/// A signal of a later version counts as none.
pub(super) fn read(exchange: v1::BgpExchange) -> Exchange {
    let signal = match exchange.signal() {
        v1::RouterSignal::None => None,
        v1::RouterSignal::NoSiteRoutes => Some(RouterSignal::NoSiteRoutes),
        v1::RouterSignal::GracefulShutdown => Some(RouterSignal::GracefulShutdown),
    };
    Exchange {
        signal,
        announced: exchange.announced,
        received: exchange.received,
        last_notification: exchange.last_notification,
    }
}
