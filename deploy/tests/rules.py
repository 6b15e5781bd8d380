"""What CloudFormation does before it creates anything: it checks the parameters and the `Rules`, and decides the conditions."""

import re

NO_VALUE = {"Ref": "AWS::NoValue"}


def refusals(body: dict, given: dict, subnets: dict, region: str) -> list[str]:
    """Why these parameters are refused. `subnets` has the attributes `VpcId` and `AvailabilityZone` of each subnet."""
    said, values = [], {"AWS::Region": region}
    for name, parameter in body["Parameters"].items():
        value = values[name] = given.get(name, parameter.get("Default"))
        pattern, allowed = parameter.get("AllowedPattern", ""), parameter.get("AllowedValues", [value])
        if value is None:
            said.append(f"Parameters: [{name}] must have values")
        elif not re.search(pattern, value) or value not in allowed:
            said.append(f"{name}: {parameter['ConstraintDescription']}")
    if said:
        return said
    assertions = [it for rule in body["Rules"].values() for it in rule["Assertions"]]
    return [it["AssertDescription"] for it in assertions if not value_of(it["Assert"], values, subnets)]


def decisions(body: dict, given: dict) -> dict:
    """The value of each parameter and of each condition."""
    values = {name: it.get("Default") for name, it in body["Parameters"].items()} | {"AWS::Partition": "aws"} | given
    for name, term in body["Conditions"].items():
        values[name] = value_of(term, values, {})
    return values


def decided(body: dict, given: dict) -> dict:
    """The template with the chosen side of each `Fn::If`, and with the values of the given parameters where a `Ref` names them."""
    values = decisions(body, given)

    def decide(term):
        match term:
            case {"Fn::If": [condition, yes, no]}:
                return decide(yes if values[condition] else no)
            case {"Ref": name} if name in given:
                return given[name]
            case dict():
                return {key: it for key, it in zip(term, map(decide, term.values()), strict=True) if it != NO_VALUE}
            case list():
                return [it for it in map(decide, term) if it != NO_VALUE]
        return term

    return body | {"Resources": decide(body["Resources"])}


def value_of(term, values: dict, subnets: dict):
    """The functions that the template uses, as the reference of CloudFormation describes them."""
    if not isinstance(term, dict):
        return term
    [(function, terms)] = term.items()
    match function:
        case "Ref" | "Condition":
            return values[terms]
        case "Fn::ValueOf":
            return subnets[values[terms[0]]][terms[1]]
        # Released templates have this function and `Fn::EachMemberEquals`.
        case "Fn::ValueOfAll":
            return [subnets[it][terms[1]] for it in values.values() if it in subnets]
    parts = [value_of(it, values, subnets) for it in terms]
    match function:
        case "Fn::Not":
            return not parts[0]
        case "Fn::And":
            return all(parts)
        case "Fn::Or":
            return any(parts)
        case "Fn::Split":
            return parts[1].split(parts[0])
        case "Fn::Select":
            return parts[1][parts[0]]
        case "Fn::Equals":
            return parts[0] == parts[1]
        case "Fn::EachMemberEquals":
            return all(it == parts[1] for it in parts[0])
    raise ValueError(f"{function} is not known here")
