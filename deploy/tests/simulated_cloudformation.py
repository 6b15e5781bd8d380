"""The calls of CloudFormation that the manual and `arbiter-stack` make, in front of moto, which answers all others."""

import logging
import threading
from xml.sax.saxutils import escape

import template
import yaml
from botocore.exceptions import ClientError
from moto.server import DomainDispatcherApplication, MotoRequestHandler, create_backend_app
from simulated_stack import Stack
from stack_resources import Refusal, Resources
from werkzeug.serving import make_server
from werkzeug.wrappers import Request, Response


def serve(application, address: str, port: int, tls=None):
    logging.getLogger("werkzeug").setLevel(logging.ERROR)
    server = make_server(address, port, application, threaded=True, ssl_context=tls, request_handler=MotoRequestHandler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return server


def xml(value) -> str:
    if isinstance(value, dict):
        return "".join(f"<{key}>{xml(it)}</{key}>" for key, it in value.items())
    return "".join(xml({"member": it}) for it in value) if isinstance(value, list) else escape(value)


def pairs(prefix: str, values: dict) -> list[dict]:
    return [{f"{prefix}Key": key, f"{prefix}Value": it} for key, it in values.items()]


def wanted(stack: Stack, form: dict) -> tuple[dict, dict]:
    """The template and the parameters of a request."""
    if form.get("Capabilities.member.1") != "CAPABILITY_IAM":
        raise Refusal("the template needs CAPABILITY_IAM")
    if len(form.get("TemplateBody", "").encode()) > template.BYTES_MAX:
        raise Refusal(f"templateBody must have length less than or equal to {template.BYTES_MAX}")

    given = {}
    for field, name in form.items():
        if field.endswith(".ParameterKey"):
            member = field.removesuffix("ParameterKey")
            given[name] = stack.parameters[name] if form.get(f"{member}UsePreviousValue") == "true" else form[f"{member}ParameterValue"]
    return stack.body if form.get("UsePreviousTemplate") == "true" else yaml.load(form["TemplateBody"], template.Loader), given


def change_set(stack: Stack, body: dict, given: dict) -> dict:
    try:
        changes = stack.preview(body, given)
    except Refusal as refusal:
        return {"Status": "FAILED", "StatusReason": str(refusal)}

    if not changes and stack.status.endswith("_COMPLETE"):
        return {"Status": "FAILED", "StatusReason": "The submitted information didn't contain changes."}
    return {"Status": "CREATE_COMPLETE", "Changes": changes}


class CloudFormation:
    """Answers at `url`, on loopback."""

    def __init__(self):
        self.moto, self.stacks, self.change_sets = DomainDispatcherApplication(create_backend_app), {}, {}
        self.server = serve(self, "127.0.0.1", 0)
        self.url = f"http://127.0.0.1:{self.server.server_port}"
        self.resources = Resources(self.url)

    def __call__(self, environ, start_response):
        if "/cloudformation/aws4_request" not in environ.get("HTTP_AUTHORIZATION", ""):
            return self.moto(environ, start_response)
        form = Request(environ).form
        try:
            answer = Response(xml({f"{form['Action']}Response": {f"{form['Action']}Result": self.answer(form)}}))
        except (Refusal, ClientError) as error:
            answer = Response(xml({"ErrorResponse": {"Error": {"Code": "ValidationError", "Message": str(error)}}}), status=400)
        return answer(environ, start_response)

    def add(self, name: str) -> Stack:
        return self.stacks.setdefault(name, Stack(name, self.resources))

    def answer(self, form: dict) -> dict:
        if form["Action"] == "ListStacks":
            return {"StackSummaries": [{"StackName": name, "StackStatus": it.status} for name, it in self.stacks.items()]}
        name = form["StackName"]
        stack = self.add(name) if form.get("ChangeSetType") == "CREATE" else self.stacks.get(name)
        if not stack:
            raise Refusal(f"Stack with id {name} does not exist")
        match form["Action"]:
            case "DescribeStacks":
                shown = {"StackName": name, "StackStatus": stack.status}
                return {"Stacks": [shown | {"Parameters": pairs("Parameter", stack.parameters), "Outputs": pairs("Output", stack.outputs)}]}
            case "DescribeStackResources":
                return {"StackResources": [{"LogicalResourceId": key, "PhysicalResourceId": it.id} for key, it in stack.resources.items()]}
            case "DescribeStackEvents":
                return {"StackEvents": stack.events}
            case "GetTemplateSummary":
                return {"Parameters": [{"ParameterKey": it} for it in stack.parameters]}
            case "UpdateStack":
                stack.begin(*wanted(stack, form), form.get("DisableRollback") == "true")
            case "CreateChangeSet":
                self.change_sets[form["ChangeSetName"]] = wanted(stack, form)
                return {"Id": form["ChangeSetName"]}
            case "DescribeChangeSet":
                return change_set(stack, *self.change_sets[form["ChangeSetName"]])
            case "DeleteChangeSet":
                del self.change_sets[form["ChangeSetName"]]
            case "ExecuteChangeSet":
                # The AWS CLI asks only every 30 s whether it is complete. It waits 60 s for this answer.
                stack.begin(*self.change_sets.pop(form["ChangeSetName"]), form.get("DisableRollback") == "true").join(50)
            case "DeleteStack":
                self.stacks.pop(name).delete()
            case other:
                raise Refusal(f"{other} is not simulated")
        return {}
