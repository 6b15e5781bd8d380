//! The destination of a route: an IPv4 or IPv6 block, or a prefix list.
//!
//! It must be written exactly as the provider shows it, so that the two can be compared: no bits beyond the prefix, no leading zeros,
//! and IPv6 in its shortest lower-case form.

use super::names::is_provider_id;
use ipnet::IpNet;
use std::net::IpAddr;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct BadDestination {
    /// What is wrong.
    pub(super) message: String,
    /// How to correct it.
    pub(super) help: String,
}

/// Accepts a destination only in its canonical form.
pub(super) fn check(text: &str) -> Result<(), BadDestination> {
    if text.starts_with("pl-") && is_provider_id(text, "pl-") {
        return Ok(());
    }
    let bad = |message: String, help: String| Err(BadDestination { message, help });
    let Some((address, prefix)) = text.split_once('/') else {
        return match text.trim().parse::<IpAddr>() {
            Ok(address) => bad(
                format!("`{text}` has no prefix length"),
                format!("for a single address, write `{}`", IpNet::from(address)),
            ),
            Err(_) => bad(format!("`{text}` is not a destination"), EXPECTED.to_owned()),
        };
    };
    let Ok(address) = address.trim().parse::<IpAddr>() else {
        return bad(format!("`{}` in `{text}` is not an IP address", address.trim()), EXPECTED.to_owned());
    };
    let bits = IpNet::from(address).max_prefix_len();
    let Some(network) = prefix.trim().parse().ok().and_then(|prefix| IpNet::new(address, prefix).ok()) else {
        return bad(
            format!("the prefix length of `{text}` is not a number from 0 to {bits}"),
            format!("for a single address, write `{}`", IpNet::from(address)),
        );
    };
    let canonical = network.trunc().to_string();
    if network.network() != address {
        return bad(format!("`{text}` has bits set beyond its prefix"), format!("write `{canonical}`"));
    }
    if canonical != text {
        return bad(format!("`{text}` is not in its canonical form"), format!("write `{canonical}`"));
    }
    Ok(())
}

const EXPECTED: &str =
    "write a CIDR block, as in `10.10.0.0/16` or `2001:db8::/32`, or a prefix list, as in `pl-0a1b2c3d`";

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn destinations_in_the_providers_own_form_are_accepted() {
        for good in [
            "10.10.0.0/16",
            "0.0.0.0/0",
            "10.10.1.100/32",
            "128.0.0.0/1",
            "::/0",
            "2001:db8::/32",
            "2001:db8::1/128",
            "fd00:ec2::/64",
            "pl-0a1b2c3d",
        ] {
            assert_eq!(check(good), Ok(()), "{good}");
        }
    }

    #[test]
    fn every_other_form_is_refused_with_the_corrected_one() {
        let cases = [
            ("10.10.0.1/16", "has bits set beyond its prefix", "write `10.10.0.0/16`"),
            ("10.10.1.0/0", "has bits set beyond its prefix", "write `0.0.0.0/0`"),
            ("2001:db8::1/32", "has bits set beyond its prefix", "write `2001:db8::/32`"),
            ("2001:DB8::/32", "is not in its canonical form", "write `2001:db8::/32`"),
            ("2001:db8:0::/48", "is not in its canonical form", "write `2001:db8::/48`"),
            ("10.10.0.0/+16", "is not in its canonical form", "write `10.10.0.0/16`"),
            ("10.10.0.0/016", "is not in its canonical form", "write `10.10.0.0/16`"),
            (" 10.10.0.0/16", "is not in its canonical form", "write `10.10.0.0/16`"),
            ("10.10.0.0", "has no prefix length", "write `10.10.0.0/32`"),
            ("2001:db8::1", "has no prefix length", "write `2001:db8::1/128`"),
            ("10.10.0.0/33", "not a number from 0 to 32", "write `10.10.0.0/32`"),
            ("2001:db8::/129", "not a number from 0 to 128", "write `2001:db8::/128`"),
            ("10.10.0.0/", "not a number from 0 to 32", "write `10.10.0.0/32`"),
            ("10.10.0/16", "is not an IP address", "`10.10.0.0/16`"),
            ("010.10.0.0/16", "is not an IP address", "`10.10.0.0/16`"),
            ("/16", "is not an IP address", "`10.10.0.0/16`"),
            ("", "is not a destination", "`10.10.0.0/16`"),
            ("pl-", "is not a destination", "`pl-0a1b2c3d`"),
            ("pl-XYZ", "is not a destination", "`pl-0a1b2c3d`"),
            ("the data centre", "is not a destination", "`10.10.0.0/16`"),
        ];
        for (text, message, help) in cases {
            let bad = check(text).expect_err(text);
            assert!(bad.message.contains(message), "{text}: {}", bad.message);
            assert!(bad.help.contains(help), "{text}: {}", bad.help);
        }
    }

    proptest! {
        #[test]
        fn no_text_makes_it_panic(text in "\\PC{0,40}") {
            let _ = check(&text);
        }
    }
}
