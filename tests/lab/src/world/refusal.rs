//! EC2's errors: a code, an HTTP status and a message.

/// An error reply. Its text follows EC2's own, because programs and people search for it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{code}: {message}")]
pub struct Refusal {
    /// EC2's error code.
    pub code: String,
    /// The HTTP status.
    pub status: u16,
    pub message: String,
}

impl Refusal {
    /// An error with any code and status, for injected errors.
    pub fn new(code: impl Into<String>, status: u16, message: impl Into<String>) -> Self {
        Self { code: code.into(), status, message: message.into() }
    }

    /// An error of the caller, with status 400.
    fn client(code: &str, message: String) -> Self {
        Self::new(code, 400, message)
    }

    pub fn invalid_action(action: &str) -> Self {
        Self::client("InvalidAction", format!("The action {action} is not valid for this web service."))
    }

    pub fn missing_action() -> Self {
        Self::client("MissingAction", "The request must contain the parameter Action".into())
    }

    /// An API version other than 2016-11-15.
    pub fn no_such_version(version: &str) -> Self {
        let message = format!("The requested version ({version}) of service AmazonEC2 does not exist");
        Self::client("NoSuchVersion", message)
    }

    pub fn missing_parameter(name: &str) -> Self {
        Self::client("MissingParameter", format!("The request must contain the parameter {name}"))
    }

    pub fn invalid_value(message: impl Into<String>) -> Self {
        Self::client("InvalidParameterValue", message.into())
    }

    /// Parameters that can't be combined.
    pub fn invalid_combination(message: impl Into<String>) -> Self {
        Self::client("InvalidParameterCombination", message.into())
    }

    pub fn unknown_parameter(name: &str) -> Self {
        Self::client("UnknownParameter", format!("The parameter {name} is not recognized"))
    }

    /// A valid id of a resource that does not exist.
    pub fn not_found(kind: IdKind, id: &str) -> Self {
        Self::client(kind.not_found(), format!("The {} '{id}' does not exist", kind.words()))
    }

    /// An id with a wrong format.
    pub fn malformed(kind: IdKind, id: &str) -> Self {
        let message = format!("Invalid id: \"{id}\" (expecting \"{}...\")", kind.prefix());
        Self::client(kind.malformed(), message)
    }

    /// `ReplaceRoute` for a destination that the table does not have. The real service returns this error, although the documentation names
    /// `InvalidRoute.NotFound`.
    pub fn no_route_to_replace(destination: &str) -> Self {
        Self::invalid_value(format!(
            "There is no route defined for '{destination}' in the route table. Use CreateRoute instead."
        ))
    }

    /// `CreateRoute` for a destination with another target.
    pub fn route_exists(destination: &str) -> Self {
        let message = format!("The route identified by {destination} already exists.");
        Self::client("RouteAlreadyExists", message)
    }

    /// The instance's state does not allow it. `what` is `stopped` or `started`.
    pub fn incorrect_state(instance: &str, what: &str) -> Self {
        let message = format!("The instance '{instance}' is not in a state from which it can be {what}.");
        Self::client("IncorrectInstanceState", message)
    }

    /// The instance has stop protection.
    pub fn stop_protected(instance: &str) -> Self {
        let message = format!(
            "The instance '{instance}' may not be stopped. Modify its 'disableApiStop' instance attribute and try again."
        );
        Self::client("OperationNotPermitted", message)
    }

    /// An instance with its root volume in the instance store can't be stopped.
    pub fn instance_store(instance: &str) -> Self {
        let message = format!(
            "The instance '{instance}' does not have an 'ebs' root device type and cannot be stopped."
        );
        Self::client("UnsupportedOperation", message)
    }

    /// An instance of a one-time Spot request can't be stopped.
    pub fn one_time_spot(instance: &str) -> Self {
        let message = format!(
            "You can't stop the Spot Instance '{instance}' because it is associated with a one-time Spot Instance request. \
             You can only stop Spot Instances associated with persistent Spot Instance requests."
        );
        Self::client("UnsupportedOperation", message)
    }

    pub fn no_capacity() -> Self {
        Self::new("InsufficientInstanceCapacity", 500, "Insufficient capacity.")
    }

    pub fn throttled() -> Self {
        Self::new("RequestLimitExceeded", 503, "Request limit exceeded.")
    }

    /// An injected fault denies the action.
    pub fn unauthorized(action: &str) -> Self {
        Self::denied(&format!("ec2:{action} is on the lab's deny list"))
    }

    /// Something other than the caller's role denies the action.
    pub fn denied(reason: &str) -> Self {
        let message = format!("You are not authorized to perform this operation. ({reason})");
        Self::new("UnauthorizedOperation", 403, message)
    }

    /// The caller's role does not allow the action.
    pub fn not_allowed(access_key: &str, action: &str, resource: &str) -> Self {
        let message = format!(
            "You are not authorized to perform this operation. User: {access_key} is not authorized to perform: \
             ec2:{action} on resource: {resource} because no identity-based policy allows the ec2:{action} action"
        );
        Self::new("UnauthorizedOperation", 403, message)
    }

    /// A zone of the region is disrupted. AWS says that the call fails, but not with which error.
    pub fn disrupted(zone: &str) -> Self {
        Self::new(
            "Unavailable",
            503,
            format!("The service is unavailable in {zone}. Please try again shortly."),
        )
    }

    /// Missing or invalid credentials.
    pub fn auth_failure() -> Self {
        Self::new("AuthFailure", 401, "AWS was not able to validate the provided access credentials")
    }

    /// The reply to a dry run of a permitted call.
    pub fn dry_run() -> Self {
        let message = "Request would have succeeded, but DryRun flag is set.";
        Self::new("DryRunOperation", 412, message)
    }
}

/// The kinds of ids, with EC2's spelling of the errors about them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum IdKind {
    /// `rtb-…`
    RouteTable,
    /// `i-…`
    Instance,
    /// `eni-…`
    Interface,
    /// `igw-…`, `vgw-…`
    Gateway,
    /// `tgw-…`
    TransitGateway,
    /// `nat-…`
    NatGateway,
    /// `pcx-…`
    Peering,
    /// `vpce-…`
    Endpoint,
    /// `eipalloc-…`
    Allocation,
    /// `vol-…`
    Volume,
    /// `subnet-…`
    Subnet,
}

impl IdKind {
    pub fn prefix(self) -> &'static str {
        match self {
            Self::RouteTable => "rtb-",
            Self::Instance => "i-",
            Self::Interface => "eni-",
            Self::Gateway => "igw-",
            Self::TransitGateway => "tgw-",
            Self::NatGateway => "nat-",
            Self::Peering => "pcx-",
            Self::Endpoint => "vpce-",
            Self::Allocation => "eipalloc-",
            Self::Volume => "vol-",
            Self::Subnet => "subnet-",
        }
    }

    fn words(self) -> &'static str {
        match self {
            Self::RouteTable => "routeTable ID",
            Self::Instance => "instance ID",
            Self::Interface => "networkInterface ID",
            Self::Gateway => "gateway ID",
            Self::TransitGateway => "transitGateway ID",
            Self::NatGateway => "NatGateway ID",
            Self::Peering => "vpcPeeringConnection ID",
            Self::Endpoint => "VpcEndpoint ID",
            Self::Allocation => "allocation ID",
            Self::Volume => "volume",
            Self::Subnet => "subnet ID",
        }
    }

    fn not_found(self) -> &'static str {
        match self {
            Self::RouteTable => "InvalidRouteTableID.NotFound",
            Self::Instance => "InvalidInstanceID.NotFound",
            Self::Interface => "InvalidNetworkInterfaceID.NotFound",
            Self::Gateway => "InvalidGatewayID.NotFound",
            Self::TransitGateway => "InvalidTransitGatewayID.NotFound",
            Self::NatGateway => "InvalidNatGatewayID.NotFound",
            Self::Peering => "InvalidVpcPeeringConnectionID.NotFound",
            Self::Endpoint => "InvalidVpcEndpointId.NotFound",
            Self::Allocation => "InvalidAllocationID.NotFound",
            Self::Volume => "InvalidVolume.NotFound",
            Self::Subnet => "InvalidSubnetID.NotFound",
        }
    }

    // EC2 uses both `ID` and `Id`. These spellings are correct.
    fn malformed(self) -> &'static str {
        match self {
            Self::RouteTable => "InvalidRouteTableId.Malformed",
            Self::Instance => "InvalidInstanceID.Malformed",
            Self::Interface => "InvalidNetworkInterfaceId.Malformed",
            Self::Gateway => "InvalidGatewayID.Malformed",
            Self::TransitGateway => "InvalidTransitGatewayID.Malformed",
            Self::NatGateway => "NatGatewayMalformed",
            Self::Peering => "InvalidVpcPeeringConnectionId.Malformed",
            Self::Endpoint => "InvalidVpcEndpointId.Malformed",
            Self::Allocation => "InvalidAllocationID.Malformed",
            Self::Volume => "InvalidVolumeID.Malformed",
            Self::Subnet => "InvalidSubnetID.Malformed",
        }
    }

    /// Rejects an id with a wrong format. EC2's ids have a prefix and 8 or 17 hex digits.
    pub fn check(self, id: &str) -> Result<(), Refusal> {
        let prefixes: &[&str] = if self == Self::Gateway { &["igw-", "vgw-"] } else { &[self.prefix()] };
        let well_formed = prefixes.iter().filter_map(|prefix| id.strip_prefix(prefix)).any(|digits| {
            matches!(digits.len(), 8 | 17) && digits.bytes().all(|b| matches!(b, b'0'..=b'9' | b'a'..=b'f'))
        });
        if well_formed { Ok(()) } else { Err(Refusal::malformed(self, id)) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_has_a_prefix_and_8_or_17_hex_digits() {
        let good = [(IdKind::RouteTable, "rtb-468f5222"), (IdKind::Instance, "i-0f1e2d3c4b5a69788")];
        for (kind, id) in good.into_iter().chain([(IdKind::Gateway, "vgw-12345678")]) {
            assert_eq!(kind.check(id), Ok(()), "{id}");
        }
        let bad = [
            (IdKind::RouteTable, "foo", "InvalidRouteTableId.Malformed"),
            (IdKind::RouteTable, "rtb-468f522", "InvalidRouteTableId.Malformed"),
            (IdKind::Instance, "i-0A1F3C5E7D9B2A4C6", "InvalidInstanceID.Malformed"),
            (IdKind::Interface, "rtb-468f5222", "InvalidNetworkInterfaceId.Malformed"),
            (IdKind::Instance, "", "InvalidInstanceID.Malformed"),
        ];
        for (kind, id, code) in bad {
            assert_eq!(kind.check(id).unwrap_err().code, code, "{id}");
        }
    }
}
