"""Chooses the proxy for the API server as kubectl does.

`proxy-url` in the kubeconfig always counts. Otherwise `HTTPS_PROXY` does, except for this machine and for the entries of
`NO_PROXY`. `ALL_PROXY` is for other programs.
"""

from __future__ import annotations

import contextlib
import os
from base64 import b64encode
from ipaddress import ip_address, ip_network
from typing import Any, NamedTuple
from urllib.parse import unquote, urlsplit

from zkprov.kubernetes.connect.errors import ApiError, Failure
from zkprov.model.cluster.server import HostPort, loopback

PORTS = {"http": 80, "https": 443}


class Proxy(NamedTuple):
    """`login`: the user and the password."""

    scheme: str
    at: HostPort
    login: tuple[str, str] | None

    @property
    def url(self) -> str:
        return f"{self.scheme}://{self.at}"

    @property
    def headers(self) -> dict[str, str]:
        if self.login is None:
            return {}
        encoded = b64encode(":".join(self.login).encode()).decode()
        return {"Proxy-Authorization": f"Basic {encoded}"}


def proxy_for(server: str, in_kubeconfig: str) -> Proxy | None:
    """`server`: its URL. Raises `ApiError`, which never quotes the proxy's URL, because that may have a password."""
    try:
        text = in_kubeconfig or _from_environment(server)
        return _parse(text) if text else None
    except (ValueError, KeyError):
        problem = "the URL of the API server or of its proxy is invalid"
        raise ApiError(Failure.UNREACHABLE, problem, remedy="correct the kubeconfig, or HTTPS_PROXY") from None


def websocket_options(proxy: Proxy | None) -> dict[str, Any]:
    """Without a list of exceptions, websocket-client would read the environment by its own rules."""
    if proxy is None:
        return {"http_no_proxy": ["*"]}
    return {
        "http_proxy_host": proxy.at.host,
        "http_proxy_port": proxy.at.port,
        "http_proxy_auth": proxy.login,
        "http_no_proxy": ["no host"],
    }


def _parse(text: str) -> Proxy:
    url = urlsplit(text if "://" in text else f"http://{text}")
    if url.scheme.startswith("socks"):
        problem = "zkprov cannot reach the API server through a SOCKS proxy"
        raise ApiError(Failure.UNREACHABLE, problem, remedy="use an HTTP proxy, or run zkprov in a Job")
    usual_port = PORTS[url.scheme]
    login = (unquote(url.username), unquote(url.password or "")) if url.username else None
    return Proxy(url.scheme, HostPort(url.hostname or "", url.port or usual_port), login)


def _from_environment(server: str) -> str:
    url = urlsplit(server)
    proxy = _variable(f"{url.scheme}_proxy")
    if not proxy:
        return ""
    at = HostPort(url.hostname or "", url.port or PORTS[url.scheme])
    exceptions = _variable("no_proxy").lower().replace(",", " ").split()
    return "" if loopback(at.host) or any(_covers(entry, at) for entry in exceptions) else proxy


def _variable(name: str) -> str:
    return os.environ.get(name.upper()) or os.environ.get(name, "")


def _covers(entry: str, server: HostPort) -> bool:
    """`entry`: `*`, a network, or a host or domain with or without a port."""
    with contextlib.suppress(ValueError):
        return ip_address(server.host) in ip_network(entry, strict=False)
    domain = "." + entry.lstrip("*.")
    return entry == "*" or f".{server.host}".endswith(domain) or f".{server}".endswith(domain)
