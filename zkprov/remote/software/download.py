"""Downloads the archive of a release on a host, or only tries whether that would begin."""

import base64
import contextlib
import http.client
import time
import urllib.error
import urllib.parse
import urllib.request

from ..problem import Problem

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Iterator

PAUSES_S = (1, 4, 10)
"""The pauses between the attempts at a download, unless the server asks for longer ones."""
PASSING_STATUSES = (408, 429, 500, 502, 503, 504)
TRIAL_S = 5
TRY_LATER = "try again later"


class Source:
    """`is_listed`: whether zkprov_releases has the release. Then zkprov_archive has no effect."""

    def __init__(self, url: str, release: str, is_listed: bool) -> None:
        self.url = url
        self.release = release
        self.variable = f"the archive of {release} in zkprov_releases" if is_listed else "zkprov_archive"


class DownloadFailed(Exception):
    """`may_pass`: whether another attempt can succeed. `pause_s`: how long the server has asked to wait."""

    def __init__(self, reason: str, remedy: str, may_pass: bool, pause_s: int = 0) -> None:
        super().__init__(reason[:200])
        self.remedy = remedy
        self.may_pass = may_pass
        self.pause_s = pause_s

    def as_problem(self, source: Source) -> Problem:
        remedy = f"{self.remedy}\nor set {source.variable} to the path of a copy on this machine"
        return Problem("unhealthy", f"cannot fetch {source.url}: {self}", remedy)


class NoConnection(DownloadFailed):
    """The request has reached no server."""


def request_for(url: str) -> urllib.request.Request:
    """A user and password in the URL become a header that no redirect gets. urllib would take them for the host's name."""
    parts = urllib.parse.urlsplit(url)
    user, _, host = parts.netloc.rpartition("@")
    request = urllib.request.Request(parts._replace(netloc=host).geturl() if user else url)  # noqa: S310
    if user:
        credentials = urllib.parse.unquote_to_bytes(user if ":" in user else user + ":")
        request.add_unredirected_header("Authorization", "Basic " + base64.b64encode(credentials).decode())
    return request


def failure_of_status(error: urllib.error.HTTPError, source: Source) -> DownloadFailed:
    reason = f"HTTP {error.code}: {error.reason}"
    if error.code in PASSING_STATUSES:
        pause = error.headers.get("Retry-After", "")
        return DownloadFailed(reason, TRY_LATER, may_pass=True, pause_s=int(pause) if pause.isdecimal() else 0)
    remedy = f"correct {source.variable}"
    if error.code in (401, 403, 407):
        remedy = f"check the credentials in {source.variable}, and that the server admits this host"
    elif error.code in (404, 410):
        path = f"zookeeper-{source.release}/apache-zookeeper-{source.release}-bin.tar.gz"
        remedy += f"; mirrors drop old releases, but Apache keeps https://archive.apache.org/dist/zookeeper/{path}"
    return DownloadFailed(reason, remedy, may_pass=False)


def failure_of_network(error: Exception, source: Source) -> DownloadFailed:
    # urllib wraps the errors that occur before it has sent the request
    if not isinstance(error, urllib.error.URLError):
        return DownloadFailed(f"the connection was lost: {error}", TRY_LATER, may_pass=True)
    cause = error.reason
    if getattr(cause, "reason", "") == "CERTIFICATE_VERIFY_FAILED":
        reason = f"its certificate is not trusted: {getattr(cause, 'verify_message', cause)}"
        return DownloadFailed(reason, "check the host's certificate authorities and its clock", may_pass=False)
    if isinstance(cause, (str, FileNotFoundError, IsADirectoryError)):
        return DownloadFailed(str(cause), f"correct {source.variable}", may_pass=False)
    remedy = f"check {source.variable}, the host's network, and https_proxy in its /etc/environment"
    return NoConnection(str(cause), remedy, may_pass=True)


@contextlib.contextmanager
def opened(source: Source, timeout_s: float) -> "Iterator[http.client.HTTPResponse]":
    """Raises `DownloadFailed`. Python checks the certificates, and uses the environment's proxies."""
    try:
        with urllib.request.urlopen(request_for(source.url), timeout=timeout_s) as response:  # noqa: S310
            yield response
    except urllib.error.HTTPError as error:
        raise failure_of_status(error, source) from None
    except (ValueError, http.client.InvalidURL):
        # their messages quote parts of the URL
        remedy = f"write special characters in {source.variable} as %XX"
        raise DownloadFailed("not a valid URL", remedy, may_pass=False) from None
    except (OSError, http.client.HTTPException) as error:
        raise failure_of_network(error, source) from None


def problem_with_url(source: Source) -> "Problem | None":
    """Begins the download, and reads none of its content. Some mirrors and all signed URLs would refuse HEAD.

    A server that is slow or busy is no problem, because the installation waits longer, and tries again.
    """
    for is_last in (False, True):
        try:
            with opened(source, TRIAL_S):
                break
        except DownloadFailed as failure:
            if not failure.may_pass or (is_last and isinstance(failure, NoConnection)):
                return failure.as_problem(source)
            if not isinstance(failure, NoConnection):
                break
            time.sleep(PAUSES_S[0])
    return None
