"""A headless Firefox. Debian has no geckodriver, so this sends WebDriver's commands over Firefox's
own protocol, Marionette (https://firefox-source-docs.mozilla.org/testing/marionette/Protocol.html).
"""

import contextlib
import itertools
import json
import os
import socket
import subprocess
from typing import Any

from browser import Browser
from tap import wait_until

WAIT_S = 180
COMMANDS = {
    "/url": "Navigate", "/refresh": "Refresh", "/back": "Back", "/execute/sync": "ExecuteScript",
    "/actions": "PerformActions", "/element": "FindElement", "/screenshot": "TakeScreenshot",
}
# Marionette's own defaults turn off updates and telemetry.
PREFERENCES = {
    "browser.download.folderList": 2,
    "browser.download.alwaysOpenPanel": False,
    "devtools.jsonview.enabled": False,
    "network.captive-portal-service.enabled": False,
    "network.connectivity-service.enabled": False,
    "services.settings.server": "data:,#remote-settings-dummy/v1",
    "ui.useOverlayScrollbars": 1,
}
SET_PREFERENCES = "arguments[0].forEach((pair) => Services.prefs.setIntPref(...pair))"
RESIZE = """const { style } = gBrowser.selectedBrowser;
    style.minWidth = style.maxWidth = `${arguments[0]}px`;
    style.minHeight = style.maxHeight = `${arguments[1]}px`;"""
TAKE_ERRORS = """const errors = Services.console.getMessageArray().filter((one) =>
        one instanceof Ci.nsIScriptError && one.sourceName.startsWith('http') &&
        !(one.flags & (one.warningFlag | one.infoFlag)));
    Services.console.reset();
    return errors.map((one) => `${one.sourceName} ${one.lineNumber} ${one.errorMessage}`);"""


class Firefox(Browser):
    """Has the methods of Browser, but `call` knows only the paths in COMMANDS."""

    def start(self, port: int, width: int, height: int) -> None:
        preferences = {**PREFERENCES, "marionette.port": port,
                       "browser.download.dir": self.downloads}
        os.mkdir(self.downloads)
        with open(os.path.join(self.folder, "user.js"), "w", encoding="utf-8") as file:
            file.writelines(f'user_pref("{name}", {json.dumps(value)});\n'
                            for name, value in preferences.items())
        self.driver = subprocess.Popen(
            ["firefox-esr", "--headless", "--marionette", "--remote-allow-system-access",
             "--no-remote", "--profile", self.folder],
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
            env={**os.environ, "HOME": self.folder, "MOZ_HEADLESS_WIDTH": "1600",
                 "MOZ_HEADLESS_HEIGHT": "1200"})

        def connect() -> socket.socket | None:
            with contextlib.suppress(ConnectionRefusedError):
                return socket.create_connection(("127.0.0.1", port), WAIT_S)
            return None

        with wait_until(connect, WAIT_S, "Firefox listens") as connection:
            self.stream = connection.makefile("rwb")
        self.receive()  # the greeting
        self.session = self.send("WebDriver:NewSession", acceptInsecureCerts=True)["sessionId"]
        self.send("WebDriver:SetWindowRect", width=1600, height=1200)
        self.resize(width, height)

    def end_session(self) -> None:
        with self.stream:
            self.send("Marionette:Quit", flags=["eForceQuit"])

    def receive(self) -> Any:
        size = b"".join(itertools.takewhile(b":".__ne__, iter(lambda: self.stream.read(1), b"")))
        if not size:
            raise RuntimeError("Firefox has closed the connection")
        return json.loads(self.stream.read(int(size)))

    def send(self, name: str, **parameters: Any) -> Any:
        message = json.dumps([0, 1, name, parameters]).encode()
        self.stream.write(b"%d:%s" % (len(message), message))
        self.stream.flush()
        _, _, error, result = self.receive()
        if error:
            raise RuntimeError(error["message"])
        return result.get("value", result) if isinstance(result, dict) else result

    def call(self, path: str, body: dict | None = None, method: str | None = None) -> Any:
        if path.endswith("/click"):
            return self.send("WebDriver:ElementClick", id=path.split("/")[2])
        return self.send("WebDriver:" + COMMANDS[path], **{"full": False} if body is None else body)

    def run_in_window(self, script: str, *arguments: Any) -> Any:
        """Runs a script in the browser's own user interface."""
        self.send("Marionette:SetContext", value="chrome")
        try:
            return self.run(script, *arguments)
        finally:
            self.send("Marionette:SetContext", value="content")

    def media(self, scheme: str, motion: str = "no-preference") -> None:
        self.run_in_window(SET_PREFERENCES, [
            ["layout.css.prefers-color-scheme.content-override", int(scheme == "light")],
            ["ui.prefersReducedMotion", int(motion == "reduce")]])
        self.wait(f"return matchMedia('(prefers-color-scheme: {scheme})').matches || "
                  "location.protocol === 'about:'")
        self.settle()

    def resize(self, width: int, height: int) -> None:
        self.run_in_window(RESIZE, width, height)
        self.wait(f"return innerWidth === {width} && innerHeight === {height}")
        self.settle()

    def console(self) -> list[str]:
        errors: list[str] = self.run_in_window(TAKE_ERRORS)
        return errors
