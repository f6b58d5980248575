"""Calls the admin API of one node through gRPC and REST, for admin.py.

A request is a dictionary in protobuf's JSON form. Errors are OSError, or RuntimeError for a
refusal or an incomplete answer.
"""

import contextlib
import functools
import http.client
import importlib
import json
import re
import subprocess
import sys
import tempfile
import time
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import quote, urlencode

import grpc
from google.protobuf import json_format, symbol_database

from console_client import Call, Json, reply_of
from lib.broker import ROOT

ANSWER_SECONDS = 120.0
ENDLESS = ("Admin/TraceTail", "Shards/TopicWatch")  # they are ended after their first reply
FILES = ("admin", "apply", "connectors", "diagnostics", "histories", "nodes", "queues", "shards",
         "tenants", "upkeep")


@dataclass(frozen=True)
class Answer:
    seconds: float
    size: int  # in bytes
    refusal: str = ""  # the text of FAILED_PRECONDITION


@functools.cache
def descriptors() -> dict[str, Any]:
    """By names such as "Admin/ClientShow"."""
    with tempfile.TemporaryDirectory() as folder:
        subprocess.run(["protoc", f"-I{ROOT}/proto", f"--python_out={folder}",
                        *map(str, Path(ROOT, "proto/quorate/v1").glob("*.proto"))], check=True)
        sys.path.insert(0, folder)
        modules = [importlib.import_module(f"quorate.v1.{name}_pb2") for name in FILES]
        sys.path.remove(folder)
    return {f"{service.name}/{method.name}": method for module in modules
            for service in module.DESCRIPTOR.services_by_name.values()
            for method in service.methods}


def message_of(descriptor: Any) -> Any:
    return symbol_database.Default().GetSymbol(descriptor.full_name)()


def shape_of(route: str) -> str:
    """Without the names of its parameters."""
    return re.sub(r"{\w+}", "{}", route)


class AdminClient:
    """Keeps its connections. Thread: any for gRPC, one at a time for REST."""

    def __init__(self, grpc_address: str, rest_port: int, token: str) -> None:
        self.channel = grpc.insecure_channel(grpc_address, [
            ("grpc.max_receive_message_length", -1), ("grpc.enable_http_proxy", 0)])
        self.http = http.client.HTTPConnection("127.0.0.1", rest_port, ANSWER_SECONDS)
        self.bearer = f"Bearer {token}"

    def close(self) -> None:
        self.channel.close()
        self.http.close()

    def exchange(self, method: str, request: Mapping[str, object]) -> tuple[Answer, Any]:
        """Also returns the last reply."""
        described = descriptors()[method]
        sent = json_format.ParseDict(dict(request), message_of(described.input_type))
        stub, reply = self.channel.unary_stream(f"/quorate.v1.{method}"), described.output_type
        data, last, size, began = sent.SerializeToString(), b"", 0, time.monotonic()
        try:
            replies = stub(data, ANSWER_SECONDS, [("authorization", self.bearer)])
            for last in replies:
                size += len(last)
                if method in ENDLESS:
                    replies.cancel()
                    break
        except grpc.RpcError as error:
            if error.code() != grpc.StatusCode.FAILED_PRECONDITION:
                raise RuntimeError(f"{method}: {error.code().name}: {error.details()}") from None
            return Answer(time.monotonic() - began, len(error.details()), error.details()), None
        answer = Answer(time.monotonic() - began, size)
        parsed = message_of(reply).FromString(last)
        if missing := getattr(parsed, "missing", None):
            raise RuntimeError(f"{method}: {missing}")
        return answer, parsed

    def call(self, method: str, **request: object) -> Json:
        """The last reply through gRPC, for calls that are not measured."""
        answer, reply = self.exchange(method, request)
        if answer.refusal:
            raise RuntimeError(f"{method}: {answer.refusal}")
        return dict(json_format.MessageToDict(reply, preserving_proto_field_name=True))

    def fetch(self, verb: str, path: str, body: str | None = None) -> tuple[Answer, bytes]:
        def once() -> tuple[float, int, bytes]:
            began = time.monotonic()
            self.http.request(verb, f"/v1/{path}", body and body.encode(),
                              {"Authorization": self.bearer})
            response = self.http.getresponse()
            data = response.readline() if path.endswith(ENDLESS) else response.read()
            seconds = time.monotonic() - began
            if path.endswith(ENDLESS):
                response.close()
                self.http.close()
            return seconds, response.status, data
        try:
            seconds, status, data = once()
        except ConnectionError:  # the server has closed an idle connection
            self.http.close()
            seconds, status, data = once()
        if status >= 300 and status != 409:
            raise RuntimeError(f"{verb} {path}: {status} {data.decode()}")
        return Answer(seconds, len(data), data.decode() if status == 409 else ""), data

    def rest(self, method: str, route: str, request: Mapping[str, object]) -> Answer:
        """`route` is like "GET users/{name}", with fields of the request. Empty: below rpc/."""
        verb, path = (route or f"POST rpc/{method}").split()
        fields = dict(request)
        path = re.sub(r"{(\w+)}", lambda name: quote(str(fields.pop(name[1])), safe=""), path)
        if verb in ("PUT", "POST"):
            answer, data = self.fetch(verb, path, json.dumps(fields))
        else:
            query = urlencode({name: "true" if value is True else value
                               for name, value in fields.items()})
            answer, data = self.fetch(verb, f"{path}?{query}" if query else path)
        if data.startswith(b"{") and not answer.refusal:
            with contextlib.suppress(json.JSONDecodeError):  # one reply on several lines
                reply_of(Call(method), data.strip().rpartition(b"\n")[2])
        return answer

    def routes(self) -> set[str]:
        """The shapes of the node's resource routes."""
        paths = json.loads(self.fetch("GET", "openapi.json")[1])["paths"]
        return {shape_of(f"{verb.upper()} {name}") for path, verbs in paths.items()
                for name in [path.removeprefix("/v1").lstrip("/")] for verb in verbs
                if not name.startswith(("rpc/", "openapi"))}
