"""A real browser without a window: Debian's Chromium, controlled by its driver."""

from __future__ import annotations

import base64
import io
import json
import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, NamedTuple

from PIL import Image
from selenium.webdriver import Chrome
from selenium.webdriver.chrome.options import Options
from selenium.webdriver.chrome.service import Service
from selenium.webdriver.common.by import By
from selenium.webdriver.remote.webelement import WebElement

from tests.support.debian import install

TOOLS = {"chromium": "chromium", "chromedriver": "chromium-driver"}
FLAGS = (
    "--headless=new",
    "--disable-gpu",
    "--disable-quic",
    "--no-first-run",
    "--hide-scrollbars",
    "--disable-dev-shm-usage",
    # Without these three, the browser contacts outside hosts on its own.
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
    "--window-size=1280,1600",
)


class AccessibleNode(NamedTuple):
    role: str
    name: str
    description: str


class Browser:
    """One window."""

    def __init__(self, driver: Chrome) -> None:
        self._driver = driver
        driver.get("about:blank")

    def _do(self, command: str, **arguments: Any) -> Any:
        return self._driver.execute_cdp_cmd(command, arguments)

    def open(self, page: Path | str, *, dark: bool = False, media: str = "screen") -> None:
        """Open a file without running its scripts, or a URL."""
        self._do("Emulation.setScriptExecutionDisabled", value=isinstance(page, Path))
        scheme = {"name": "prefers-color-scheme", "value": "dark" if dark else "light"}
        self._do("Emulation.setEmulatedMedia", media=media, features=[scheme])
        self._driver.get_log("performance")  # discards the log of the previous page
        self._driver.get(page.as_uri() if isinstance(page, Path) else page)

    def resize(self, width: int, height: int) -> None:
        self._do("Emulation.setDeviceMetricsOverride", width=width, height=height, deviceScaleFactor=1, mobile=False)

    def texts(self, selector: str) -> list[str]:
        """The texts of the visible elements, all read at one instant, because a live page replaces its elements."""
        script = "return [...document.querySelectorAll(arguments[0])].filter(e => e.offsetWidth).map(e => e.innerText)"
        return [" ".join(text.split()) for text in self._driver.execute_script(script, selector)]

    @property
    def scrolls_sideways(self) -> bool:
        return bool(self._driver.execute_script("return document.documentElement.scrollWidth > innerWidth"))

    def top_of(self, selector: str) -> float:
        """How many pixels below the top of the page the element begins; 0 if there is none."""
        return self._driver.execute_script("return document.querySelector(arguments[0])?.offsetTop ?? 0", selector)

    def all(self, selector: str, within: WebElement | None = None) -> list[WebElement]:
        return (within or self._driver).find_elements(By.CSS_SELECTOR, selector)

    def one(self, selector: str) -> WebElement:
        (found,) = self.all(selector)
        return found

    def first(self, selector: str) -> WebElement:
        return self.all(selector)[0]

    @property
    def title(self) -> str:
        return self._driver.title

    def rows(self, heading: str) -> list[list[str]]:
        """The texts of the body cells of the first table after this heading."""
        xpath = f"//*[self::h2 or self::h3][normalize-space()='{heading}']/following::table[1]/tbody/tr"
        found = self._driver.find_elements(By.XPATH, xpath)
        return [[cell.text for cell in self.all("th, td", row)] for row in found]

    @property
    def accessible_nodes(self) -> list[AccessibleNode]:
        """The nodes that a screen reader announces."""
        self._do("Accessibility.enable")
        announced = []
        for node in self._do("Accessibility.getFullAXTree")["nodes"]:
            if not node["ignored"]:
                values = [str(node.get(field, {}).get("value", "")) for field in AccessibleNode._fields]
                announced.append(AccessibleNode(*values))
        return announced

    @property
    def requested_urls(self) -> set[str]:
        """Every URL that the window has requested since the page was opened."""
        events = [json.loads(line["message"])["message"] for line in self._driver.get_log("performance")]
        requests = [event for event in events if event["method"] == "Network.requestWillBeSent"]
        return {request["params"]["request"]["url"] for request in requests}

    def screenshot(self, path: Path) -> Image.Image:
        """The whole page as it is shown, also saved at `path`."""
        shot = self._do("Page.captureScreenshot", format="png", captureBeyondViewport=True)
        path.write_bytes(base64.b64decode(shot["data"]))
        return Image.open(io.BytesIO(path.read_bytes())).convert("RGB")

    def printed(self) -> bytes:
        """As a PDF."""
        return base64.b64decode(self._do("Page.printToPDF", preferCSSPageSize=True, printBackground=True)["data"])


@contextmanager
def browser(folder: Path) -> Iterator[Browser]:
    """A browser with its profile in `folder`. Raises `Missing` if Chromium is absent and cannot be installed."""
    install(TOOLS, "tests of pages")
    options = Options()
    for argument in (*FLAGS, f"--user-data-dir={folder / 'profile'}"):
        options.add_argument(argument)
    if os.geteuid() == 0:
        options.add_argument("--no-sandbox")
    options.binary_location = "/usr/bin/chromium"
    options.set_capability("goog:loggingPrefs", {"performance": "ALL"})
    driver = Chrome(options=options, service=Service("/usr/bin/chromedriver", log_output=str(folder / "driver.log")))
    try:
        yield Browser(driver)
    finally:
        driver.quit()
