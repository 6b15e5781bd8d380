"""A stack of the simulated CloudFormation. The template and AWS's schemas of its resources decide what an update does.

It compares the values of properties, creates a replacement before it deletes anything, rolls a failure back, and notices no drift.
It looks up a dynamic reference only for a resource that changes anyway.
"""

import base64
import contextlib
import dataclasses
import json
import re
import threading

import rules
import simulated_ec2
from cfnlint.schema.manager import PROVIDER_SCHEMA_MANAGER
from moto.core import DEFAULT_ACCOUNT_ID
from simulated_ec2 import DOMAIN, PARTITION, REGION
from stack_resources import Refusal, Resource, Resources

PSEUDO = {"Region": REGION, "Partition": PARTITION, "AccountId": DEFAULT_ACCOUNT_ID, "URLSuffix": DOMAIN}


def differs_in(group: str, old: Resource, properties: dict) -> bool:
    """The group is one of the schema's lists of properties."""
    schema = PROVIDER_SCHEMA_MANAGER.get_resource_schema(REGION, old.kind).schema
    keys = [path.split("/")[2] for path in schema.get(group, [])]
    return any(old.properties.get(key) != properties.get(key) for key in keys)


def needs_replacement(old: Resource, properties: dict) -> bool:
    return differs_in("createOnlyProperties", old, properties)


class Stack:
    def __init__(self, name: str, aws: Resources):
        self.name, self.aws, self.status = name, aws, "REVIEW_IN_PROGRESS"
        # The resources are in the order of their creation.
        self.body, self.parameters, self.resources, self.outputs = {}, {}, {}, {}
        self.events = []

    def note(self, name: str, status: str, reason: str = ""):
        self.events.insert(0, {"LogicalResourceId": name, "ResourceStatus": status, "ResourceStatusReason": reason})
        if name == self.name:
            self.status = status

    def checked(self, body: dict, given: dict) -> tuple[dict, dict]:
        """All parameters, and all that a `Ref` can name besides resources. A parameter that is not given has its default."""
        subnets = {it.id: {"VpcId": it.vpc_id, "AvailabilityZone": it.availability_zone}
                   for it in simulated_ec2.backend().describe_subnets()}
        unknown = [f"{it} is no parameter" for it in given if it not in body["Parameters"]]
        if refused := unknown or rules.refusals(body, given, subnets, REGION):
            raise Refusal("; ".join(refused))
        parameters = {name: it.get("Default") for name, it in body["Parameters"].items()} | given
        values = parameters | {f"AWS::{name}": it for name, it in (PSEUDO | {"StackName": self.name}).items()}
        of_ssm = [name for name, it in body["Parameters"].items() if it["Type"].startswith("AWS::SSM::Parameter::Value")]
        values |= {name: self.aws.parameter(parameters[name]) for name in of_ssm}
        return parameters, values

    def preview(self, body: dict, given: dict) -> list[dict]:
        """The changes of a change set."""
        _, values = self.checked(body, given)
        return Preview(self, body, values).changes()

    def begin(self, body: dict, given: dict, disable_rollback: bool = False) -> threading.Thread:
        """Creates or updates the stack."""
        if self.body and not self.status.endswith(("_COMPLETE", "_FAILED") if disable_rollback else "_COMPLETE"):
            raise Refusal(f"the stack is {self.status}")
        parameters, values = self.checked(body, given)
        change = Change(self, body, values)
        if self.status.endswith("_COMPLETE") and change.is_empty():
            raise Refusal("No updates are to be performed.")
        verb = "UPDATE" if self.body else "CREATE"
        self.note(self.name, f"{verb}_IN_PROGRESS")
        work = threading.Thread(target=self.work, args=(verb, change, body, parameters), daemon=True)
        work.start()
        return work

    def work(self, verb: str, change: "Change", body: dict, parameters: dict):
        try:
            for name in change.wanted:
                change.resource(name)
            outputs = {name: change.value(it["Value"]) for name, it in change.holding(body["Outputs"]).items()}
        except Exception as error:  # whatever it is, the events show it
            self.note(change.at, f"{verb}_FAILED", f"{type(error).__name__}: {error}")
            for name, it in self.resources.items():
                if (now := change.made.get(name)) and now.id == it.id and now != it:
                    self.aws.update(now, it)
            if verb == "CREATE":
                self.body, self.parameters, self.resources = body, parameters, change.made
            self.clean_up(change.made, self.resources)
            self.note(self.name, "CREATE_FAILED" if verb == "CREATE" else "UPDATE_ROLLBACK_COMPLETE")
            return
        self.clean_up(self.resources, change.made)
        self.body, self.parameters, self.resources, self.outputs = body, parameters, change.made, outputs
        self.note(self.name, f"{verb}_COMPLETE")

    def clean_up(self, resources: dict, kept: dict):
        for name, it in reversed(resources.items()):
            if not it.retained and (name not in kept or kept[name].id != it.id):
                self.aws.delete(it)

    def delete(self):
        self.clean_up(self.resources, {})
        self.note(self.name, "DELETE_COMPLETE")


class Change:
    """Brings each resource to what the template says, after those that it names."""

    def __init__(self, stack: Stack, body: dict, values: dict):
        self.stack, self.values, self.holds = stack, values, rules.decisions(body, values)
        self.wanted = self.holding(rules.decided(body, values)["Resources"])
        self.made, self.at = {}, stack.name

    def holding(self, parts: dict) -> dict:
        return {name: it for name, it in parts.items() if "Condition" not in it or self.holds[it["Condition"]]}

    def is_empty(self) -> bool:
        """A parameter that changes no resource is no update."""
        self.made = self.stack.resources
        try:
            return set(self.wanted) == set(self.made) and all(self.written(name) == it.written for name, it in self.made.items())
        finally:
            self.made = {}

    def written(self, name: str) -> dict:
        return self.value(self.wanted[name].get("Properties", {}))

    def resolved(self, written: dict) -> dict:
        text = re.sub(r"\{\{resolve:ssm:(.+?)\}\}", lambda it: self.stack.aws.parameter(it[1]), json.dumps(written))
        return json.loads(text)

    def resource(self, name: str) -> Resource:
        if name in self.made:
            return self.made[name]
        if name not in self.wanted:
            raise Refusal(f"unresolved resource dependency: {name}")
        earlier = self.wanted[name].get("DependsOn", [])
        for other in [earlier] if isinstance(earlier, str) else earlier:
            self.resource(other)

        written = self.written(name)
        it, self.at = self.stack.resources.get(name), name
        properties = it.properties if it and it.written == written else self.resolved(written)
        if not it or needs_replacement(it, properties):
            it = self.stack.aws.create(f"{self.stack.name}-{name}", self.wanted[name]["Type"], properties)
            self.stack.note(name, "CREATE_COMPLETE")
        elif properties != it.properties:
            before, it = it, dataclasses.replace(it, properties=properties)
            self.stack.aws.update(before, it)
            self.stack.note(name, "UPDATE_COMPLETE")

        self.made[name] = dataclasses.replace(it, written=written, retained=self.wanted[name].get("DeletionPolicy") == "Retain")
        return self.made[name]

    def named(self, name: str):
        if name in self.values:
            return self.values[name]
        name, _, attribute = name.partition(".")
        return self.stack.aws.attribute(self.resource(name), attribute) if attribute else self.resource(name).id

    def value(self, term):
        match term:
            case {"Ref": name}:
                return self.named(name)
            case {"Fn::GetAtt": parts}:
                return self.named(".".join(parts))
            case {"Fn::Sub": str(text)}:
                return self.value({"Fn::Sub": [text, {}]})
            case {"Fn::Sub": [text, own]}:
                own = self.value(own)
                return re.sub(r"\$\{([\w:.]+)\}", lambda it: own[it[1]] if it[1] in own else self.named(it[1]), text)
            case {"Fn::Join": [between, parts]}:
                return between.join(self.value(parts))
            case {"Fn::Split": [between, text]}:
                return self.value(text).split(between)
            case {"Fn::Select": [index, parts]}:
                return self.value(parts)[index]
            case {"Fn::Base64": text}:
                return base64.b64encode(self.value(text).encode()).decode()
            case dict():
                return {key: self.value(it) for key, it in term.items()}
            case list():
                return [self.value(it) for it in term]
        return term


class Preview(Change):
    """Changes nothing. As in a change set, the id of a new resource is not known yet, and neither is an attribute of one that changes."""

    UNKNOWN = "not known yet"

    def __init__(self, stack: Stack, body: dict, values: dict):
        super().__init__(stack, body, values)
        self.found = {}

    def changes(self) -> list[dict]:
        changes = {name: self.change_of(name) for name in self.wanted}
        changes |= {name: {"Action": "Remove"} for name in self.stack.resources if name not in self.wanted}
        return [{"ResourceChange": change | {"LogicalResourceId": name}} for name, change in changes.items() if change]

    def change_of(self, name: str) -> dict:
        if name not in self.found:
            self.found[name] = self.compare(self.stack.resources.get(name), self.written(name))
        return self.found[name]

    def compare(self, old: Resource | None, written: dict) -> dict:
        if not old:
            return {"Action": "Add"}
        if old.written == written:
            return {}

        old = dataclasses.replace(old, properties=old.written)
        if needs_replacement(old, written):
            return {"Action": "Modify", "Replacement": "True"}
        may_replace = differs_in("conditionalCreateOnlyProperties", old, written)
        return {"Action": "Modify", "Replacement": "Conditional" if may_replace else "False"}

    def named(self, name: str):
        if name in self.values:
            return self.values[name]

        name, _, attribute = name.partition(".")
        change = self.change_of(name)
        if not attribute:
            return self.stack.resources[name].id if not change or change.get("Replacement") == "False" else self.UNKNOWN
        with contextlib.suppress(Refusal):
            if not change:
                return self.stack.aws.attribute(self.stack.resources[name], attribute)
        return self.UNKNOWN
