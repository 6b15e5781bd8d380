//! Changes of routes, and the check whether a route works.

use super::{Act, Destination, IdKind, InstanceState, Origin, Refusal, Route, Target, What, World};

impl World {
    /// Changes the target of an existing static route.
    pub fn replace_route(
        &mut self,
        act: Act,
        table: &str,
        destination: &Destination,
        target: Target,
    ) -> Result<(), Refusal> {
        self.table(table)?;
        self.check_target(&target)?;
        self.check_same_vpc(table, &target)?;
        let route = self
            .tables
            .get_mut(table)
            .and_then(|table| table.static_route_mut(destination))
            .ok_or_else(|| Refusal::no_route_to_replace(destination.as_str()))?;
        if route.origin == Origin::CreateRouteTable && !matches!(target, Target::Interface(_)) {
            // The VPC's own route can only point at an appliance.
            return Err(Refusal::invalid_value(format!(
                "Route target is not supported for the local route {destination}. \
                 This route only supports interface and instance targets."
            )));
        }
        let before = std::mem::replace(&mut route.target, target.clone());
        if before != target {
            self.note_route(act, table, destination, Some(&before), Some(&target));
        }
        Ok(())
    }

    /// Adds a static route. An identical route is no error, but a route with another target is.
    pub fn create_route(
        &mut self,
        act: Act,
        table: &str,
        destination: &Destination,
        target: Target,
    ) -> Result<(), Refusal> {
        let existing = self.table(table)?.static_route(destination);
        if let Some(existing) = existing {
            if existing.target == target {
                return Ok(());
            }
            return Err(Refusal::route_exists(destination.as_str()));
        }
        self.check_target(&target)?;
        self.check_same_vpc(table, &target)?;
        self.put_route(act, table, destination, Some(target), Origin::CreateRoute)
    }

    /// Manually changes or creates a static route, or deletes it if `target` is none. The only error is a table that does not exist,
    /// because manual changes can be wrong too. With the target `local` it is the route of another address range of the VPC.
    pub fn set_route(
        &mut self,
        act: Act,
        table: &str,
        destination: &Destination,
        target: Option<Target>,
    ) -> Result<(), Refusal> {
        let of_vpc = target == Some(Target::Local);
        let origin = if of_vpc { Origin::CreateRouteTable } else { Origin::CreateRoute };
        self.put_route(act, table, destination, target, origin)
    }

    /// Adds a route that a virtual private gateway propagates, or withdraws it if `target` is none.
    pub fn propagate_route(
        &mut self,
        act: Act,
        table: &str,
        destination: &Destination,
        target: Option<Target>,
    ) -> Result<(), Refusal> {
        self.put_route(act, table, destination, target, Origin::EnableVgwRoutePropagation)
    }

    /// Adds a route that a VPC Route Server propagates, or withdraws it if `target` is none.
    pub fn advertise_route(
        &mut self,
        act: Act,
        table: &str,
        destination: &Destination,
        target: Option<Target>,
    ) -> Result<(), Refusal> {
        self.put_route(act, table, destination, target, Origin::Advertisement)
    }

    /// Changes a route. For each destination, a table can have one static route and one route per propagating source.
    fn put_route(
        &mut self,
        act: Act,
        table: &str,
        destination: &Destination,
        target: Option<Target>,
        origin: Origin,
    ) -> Result<(), Refusal> {
        self.table(table)?;
        let Some(row) = self.tables.get_mut(table) else { return Ok(()) };
        let same = |other: Origin| other == origin || other.is_static() && origin.is_static();
        let found = row.routes.iter().position(|r| r.destination == *destination && same(r.origin));
        let before = found.map(|index| row.routes[index].target.clone());
        match (found, target.clone()) {
            (Some(index), Some(target)) => row.routes[index].target = target,
            (Some(index), None) => drop(row.routes.remove(index)),
            (None, Some(target)) => {
                row.routes.push(Route { destination: destination.clone(), target, origin });
            }
            (None, None) => {}
        }
        if before != target {
            self.note_route(act, table, destination, before.as_ref(), target.as_ref());
        }
        Ok(())
    }

    fn note_route(
        &mut self,
        act: Act,
        table: &str,
        destination: &Destination,
        before: Option<&Target>,
        after: Option<&Target>,
    ) {
        let what = What::Route {
            table: table.to_owned(),
            destination: destination.to_string(),
            before: before.map(|target| target.id().to_owned()),
            after: after.map(|target| target.id().to_owned()),
        };
        self.note(act, what);
    }

    /// Transit gateways and peering connections belong to several VPCs.
    fn check_same_vpc(&self, table: &str, target: &Target) -> Result<(), Refusal> {
        let id = target.id();
        if matches!(target, Target::Local | Target::TransitGateway(_) | Target::Peering(_))
            || self.vpc_of(id) == self.vpc_of(table)
        {
            return Ok(());
        }
        Err(Refusal::invalid_value(format!("route table {table} and {id} belong to different networks")))
    }

    /// Checks that the target exists. Like EC2, it does not check that the target works.
    fn check_target(&self, target: &Target) -> Result<(), Refusal> {
        let kind = match target {
            Target::Local => return Ok(()),
            Target::Interface(id) => return self.interface(id).map(drop),
            Target::Gateway(_) => IdKind::Gateway,
            Target::TransitGateway(_) => IdKind::TransitGateway,
            Target::NatGateway(_) => IdKind::NatGateway,
            Target::Peering(_) => IdKind::Peering,
            Target::Endpoint(_) => IdKind::Endpoint,
        };
        kind.check(target.id())?;
        if self.gateways.contains(target.id()) { Ok(()) } else { Err(Refusal::not_found(kind, target.id())) }
    }

    /// Whether EC2 shows the route as `blackhole`. EC2 detects stopped instances, detached interfaces and deleted gateways, but not a
    /// crashed kernel or a cut tunnel.
    pub fn is_blackhole(&self, route: &Route) -> bool {
        match &route.target {
            Target::Local => false,
            Target::Interface(id) => !self
                .interfaces
                .get(id)
                .and_then(|interface| interface.attached_to.as_ref())
                .and_then(|instance| self.instances.get(instance))
                .is_some_and(|instance| {
                    matches!(
                        instance.state,
                        InstanceState::Pending | InstanceState::Running | InstanceState::Stopping
                    )
                }),
            Target::Gateway(id)
            | Target::TransitGateway(id)
            | Target::NatGateway(id)
            | Target::Peering(id)
            | Target::Endpoint(id) => !self.gateways.contains(id),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::*;

    fn on_premises() -> Destination {
        Destination::parse(ON_PREMISES).unwrap()
    }

    fn interface(id: &str) -> Target {
        Target::Interface(id.to_owned())
    }

    #[test]
    fn replacing_a_route_is_reported_once() {
        let mut world = World::reference();
        let act = Act::by_call(7, 3);
        world.replace_route(act, TABLE_1, &on_premises(), interface(INTERFACE_2)).unwrap();
        world.replace_route(act, TABLE_1, &on_premises(), interface(INTERFACE_2)).unwrap();
        let route = world.table(TABLE_1).unwrap().static_route(&on_premises()).unwrap();
        assert_eq!(route.target, interface(INTERFACE_2));
        let changes = world.take_changes();
        assert_eq!(changes.len(), 1, "the second call changed nothing: {changes:?}");
        assert_eq!((changes[0].at_ms, changes[0].cause), (7, Cause::Call(3)));
    }

    #[test]
    fn replacing_fails_for_missing_resources() {
        let mut world = World::reference();
        let act = Act::by_hand(0);
        let elsewhere = Destination::parse("10.99.0.0/16").unwrap();
        let cases = [
            ("rtb-12345678", on_premises(), interface(INTERFACE_2), "InvalidRouteTableID.NotFound"),
            ("nonsense", on_premises(), interface(INTERFACE_2), "InvalidRouteTableId.Malformed"),
            (TABLE_1, elsewhere, interface(INTERFACE_2), "InvalidParameterValue"),
            (TABLE_1, on_premises(), interface("eni-12345678"), "InvalidNetworkInterfaceID.NotFound"),
            (TABLE_1, on_premises(), Target::Gateway("igw-12345678".into()), "InvalidGatewayID.NotFound"),
            (
                TABLE_1,
                on_premises(),
                Target::TransitGateway("tgw-12345678".into()),
                "InvalidTransitGatewayID.NotFound",
            ),
            (
                TABLE_1,
                on_premises(),
                Target::NatGateway("nat-12345678".into()),
                "InvalidNatGatewayID.NotFound",
            ),
            (
                TABLE_1,
                on_premises(),
                Target::Peering("pcx-12345678".into()),
                "InvalidVpcPeeringConnectionID.NotFound",
            ),
            (
                TABLE_1,
                on_premises(),
                Target::Endpoint("vpce-12345678".into()),
                "InvalidVpcEndpointId.NotFound",
            ),
        ];
        for (table, destination, target, code) in cases {
            let refusal = world.replace_route(act, table, &destination, target).unwrap_err();
            assert_eq!(refusal.code, code);
        }
        assert_eq!(world.take_changes(), []);
    }

    #[test]
    fn a_propagated_route_can_not_be_replaced() {
        let mut world = World::reference();
        let destination = Destination::parse("10.20.0.0/16").unwrap();
        let act = Act::by_hand(0);
        let vgw = Target::Gateway("vgw-12345678".into());
        world.propagate_route(act, TABLE_1, &destination, Some(vgw)).unwrap();
        let refusal = world.replace_route(act, TABLE_1, &destination, interface(INTERFACE_1)).unwrap_err();
        assert_eq!(refusal.code, "InvalidParameterValue");
        world.create_route(act, TABLE_1, &destination, interface(INTERFACE_1)).unwrap();
        assert_eq!(
            world.table(TABLE_1).unwrap().routes.iter().filter(|r| r.destination == destination).count(),
            2
        );
    }

    #[test]
    fn a_destination_can_have_a_static_route_and_two_propagated_ones() {
        type Put = fn(&mut World, Act, &str, &Destination, Option<Target>) -> Result<(), Refusal>;
        let sources: [(Put, Origin); 3] = [
            (World::set_route, Origin::CreateRoute),
            (World::propagate_route, Origin::EnableVgwRoutePropagation),
            (World::advertise_route, Origin::Advertisement),
        ];
        let destination = Destination::parse("10.20.0.0/16").unwrap();
        let act = Act::by_hand(0);
        for first in 0..sources.len() {
            let mut world = World::reference();
            let mut order = sources;
            order.rotate_left(first);
            for _ in 0..2 {
                for (put, _) in order {
                    put(&mut world, act, TABLE_1, &destination, Some(interface(INTERFACE_1))).unwrap();
                }
            }
            let routes = &world.table(TABLE_1).unwrap().routes;
            let found: Vec<_> = routes.iter().filter(|it| it.destination == destination).collect();
            assert!(found.iter().map(|it| it.origin).eq(order.map(|(_, origin)| origin)), "{found:?}");
            world.replace_route(act, TABLE_1, &destination, interface(INTERFACE_2)).unwrap();
            let routes = &world.table(TABLE_1).unwrap().routes;
            let moved = routes.iter().filter(|it| it.target == interface(INTERFACE_2));
            assert!(moved.map(|it| it.origin).eq([Origin::CreateRoute]), "{routes:?}");
        }
    }

    #[test]
    fn creating_accepts_an_identical_route_and_rejects_another_target() {
        let mut world = World::reference();
        let act = Act::by_hand(0);
        world.create_route(act, TABLE_1, &on_premises(), interface(INTERFACE_1)).unwrap();
        let refusal = world.create_route(act, TABLE_1, &on_premises(), interface(INTERFACE_2)).unwrap_err();
        assert_eq!(refusal.code, "RouteAlreadyExists");
        let v6 = Destination::parse("2001:db8::/32").unwrap();
        world.create_route(act, TABLE_1, &v6, interface(INTERFACE_2)).unwrap();
        assert!(world.table(TABLE_1).unwrap().static_route(&v6).is_some());
    }

    #[test]
    fn a_route_is_a_blackhole_when_its_target_is_stopped_detached_or_gone() {
        let mut world = World::reference();
        let act = Act::by_hand(0);
        let hole = |world: &World| {
            world.is_blackhole(world.table(TABLE_1).unwrap().static_route(&on_premises()).unwrap())
        };
        assert!(!hole(&world));
        world.set_instance_state(act, INSTANCE_1, InstanceState::Stopped).unwrap();
        assert!(hole(&world));
        world.set_instance_state(act, INSTANCE_1, InstanceState::Running).unwrap();
        assert!(!hole(&world));
        world.attach(act, INTERFACE_1, None).unwrap();
        assert!(hole(&world));
        world.set_route(act, TABLE_1, &on_premises(), Target::of_id("igw-0badc0de")).unwrap();
        assert!(hole(&world));
    }

    #[test]
    fn a_manual_edit_can_create_change_and_delete_a_route() {
        let mut world = World::reference();
        let act = Act::by_hand(5);
        world.set_route(act, TABLE_1, &on_premises(), None).unwrap();
        assert!(world.table(TABLE_1).unwrap().static_route(&on_premises()).is_none());
        world.set_route(act, TABLE_1, &on_premises(), Some(interface(INTERFACE_2))).unwrap();
        assert_eq!(world.take_changes().len(), 2);
        assert!(world.set_route(act, "rtb-12345678", &on_premises(), None).is_err());
    }
}
