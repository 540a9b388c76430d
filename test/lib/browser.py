"""A headless Chromium, driven by ChromeDriver (https://www.w3.org/TR/webdriver2/)."""

import base64
import json
import os
import shutil
import subprocess
import tempfile
import time
import urllib.error
import urllib.request

# A browser that is not asked for anything looks for updates and the like.
QUIET = """--headless=new --disable-gpu --disable-quic --no-first-run
    --disable-background-networking
    --disable-component-update --disable-sync --disable-extensions
    --hide-scrollbars""".split()
TAB, ENTER, ESCAPE, RIGHT = "\ue004", "\ue007", "\ue00c", "\ue014"
ELEMENT = "element-6066-11e4-a52e-4f735466cecf"
# Texts whose contrast with their background is below 4.5 to 1, the least that WCAG 2.2 accepts.
LOW_CONTRAST = """
    const canvas = document.createElement('canvas').getContext('2d', { willReadFrequently: true });
    const bytesOf = (colour) => {
        canvas.clearRect(0, 0, 1, 1);
        canvas.fillStyle = colour;
        canvas.fillRect(0, 0, 1, 1);
        return [...canvas.getImageData(0, 0, 1, 1).data];
    };
    const brightness = (colour) => {
        const [r, g, b] = bytesOf(colour).map((byte) => byte / 255)
            .map((part) => part <= 0.04045 ? part / 12.92 : ((part + 0.055) / 1.055) ** 2.4);
        return 0.2126 * r + 0.7152 * g + 0.0722 * b;
    };
    const groundOf = (node) => {
        for (; node; node = node.parentElement) {
            const colour = getComputedStyle(node).backgroundColor;
            if (bytesOf(colour)[3] === 255) {
                return colour;
            }
        }
        return 'white';
    };
    const found = [];
    for (const node of document.querySelectorAll('body *')) {
        const text = [...node.childNodes].filter((child) => child.nodeType === Node.TEXT_NODE)
            .map((child) => child.data.trim()).join('');
        if (!text || !node.checkVisibility()) {
            continue;
        }
        const style = getComputedStyle(node);
        const isDrawn = node instanceof SVGElement;
        const one = brightness(isDrawn ? style.fill : style.color);
        const other = brightness(groundOf(node));
        const ratio = (Math.max(one, other) + 0.05) / (Math.min(one, other) + 0.05);
        if (ratio < 4.5) {
            found.push(`${text.slice(0, 40)}: ${ratio.toFixed(2)}`);
        }
    }
    return found;"""


class Browser:
    """One page. Use it in a `with` statement."""

    def __init__(self, port, width=1280, height=900, dark=False):
        self.folder = tempfile.mkdtemp(prefix="kvapp-browser-")
        self.downloads = os.path.join(self.folder, "downloads")
        self.address = "http://127.0.0.1:%d" % port
        self.session = ""
        self.driver = None
        try:
            self.start(port, width, height)
            self.media("dark" if dark else "light")
        except BaseException:
            self.close()
            raise

    def start(self, port, width, height):
        self.driver = subprocess.Popen(
            [shutil.which("chromedriver"), "--port=%d" % port, "--log-level=SEVERE"],
            stdout=subprocess.DEVNULL, env={**os.environ, "HOME": self.folder})
        arguments = QUIET + ["--user-data-dir=" + self.folder,
                             "--window-size=%d,%d" % (width, height)]
        if os.geteuid() == 0:
            # Chromium refuses to be started by root otherwise. These pages come from this machine.
            arguments.append("--no-sandbox")
        options = {"binary": shutil.which("chromium"), "args": arguments,
                   "prefs": {"download.default_directory": self.downloads}}
        self.wait_for_driver()
        self.session = "/session/" + self.call("/session", {"capabilities": {"alwaysMatch": {
            "browserName": "chrome", "acceptInsecureCerts": True, "goog:chromeOptions": options,
            "goog:loggingPrefs": {"browser": "ALL"}}}})["sessionId"]

    def end_session(self):
        self.call("", method="DELETE")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        try:
            if self.session:
                self.end_session()
        except (OSError, RuntimeError):
            pass
        if self.driver:
            self.driver.terminate()
            self.driver.wait(60)
        shutil.rmtree(self.folder, ignore_errors=True)

    def wait_for_driver(self):
        for _ in range(200):
            try:
                if self.call("/status")["ready"]:
                    return
            except OSError:
                time.sleep(0.05)
        raise RuntimeError("ChromeDriver does not answer")

    def call(self, path, body=None, method=None):
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(self.address + self.session + path, data, method=method)
        try:
            with urllib.request.urlopen(request, timeout=60) as answer:
                return json.load(answer)["value"]
        except urllib.error.HTTPError as error:
            raise RuntimeError(json.load(error)["value"]["message"]) from None

    def media(self, scheme, motion="no-preference"):
        """Chooses light or dark mode. `motion` may be "reduce"."""
        self.call("/goog/cdp/execute", {"cmd": "Emulation.setEmulatedMedia", "params": {
            "features": [{"name": "prefers-color-scheme", "value": scheme},
                         {"name": "prefers-reduced-motion", "value": motion}]}})
        self.settle()

    def resize(self, width, height):
        """Makes the page as large as that, as on a phone."""
        self.call("/goog/cdp/execute", {"cmd": "Emulation.setDeviceMetricsOverride", "params": {
            "width": width, "height": height, "deviceScaleFactor": 1, "mobile": width < 600}})
        self.settle()

    def settle(self):
        """Waits until the page has drawn itself anew, and its colours have changed."""
        self.run("""const frame = () => new Promise(requestAnimationFrame);
            return frame().then(frame).then(frame).then(() => Promise.allSettled(
                document.getAnimations().map((animation) => animation.finished))).then(() => 0)""")

    def open(self, address):
        self.call("/url", {"url": address})

    def run(self, script, *arguments):
        """Runs the body of a function and returns its result."""
        return self.call("/execute/sync", {"script": script, "args": arguments})

    def text(self, selector):
        return self.run("return document.querySelector(arguments[0])?.innerText ?? ''", selector)

    def click(self, selector):
        found = self.call("/element", {"using": "css selector", "value": selector})
        self.call("/element/%s/click" % found[ELEMENT], {})

    def click_at(self, left: int, top: int) -> None:
        steps = [{"type": "pointerMove", "x": left, "y": top},
                 {"type": "pointerDown", "button": 0}, {"type": "pointerUp", "button": 0}]
        self.call("/actions", {"actions": [{"type": "pointer", "id": "mouse", "actions": steps}]})

    def press(self, *keys):
        """Presses one key after the other, such as TAB."""
        strokes = [{"type": way, "value": key} for key in keys for way in ("keyDown", "keyUp")]
        self.call("/actions", {"actions": [{"type": "key", "id": "keys", "actions": strokes}]})

    def wait(self, script, *arguments, seconds=20):
        """Waits until the script returns something true, and returns that."""
        end = time.monotonic() + seconds
        while True:
            result = self.run(script, *arguments)
            if result:
                return result
            if time.monotonic() > end:
                raise AssertionError("this never became true: %s %r" % (script, arguments))
            time.sleep(0.05)

    def low_contrast(self):
        """The texts that some people cannot read, each with its contrast."""
        return self.run(LOW_CONTRAST)

    def picture(self, path):
        with open(path, "wb") as file:
            file.write(base64.b64decode(self.call("/screenshot")))

    def console(self):
        """The console messages since the last call, except those of Chromium's own pages. A message
        begins with the address of its source."""
        return [line["message"] for line in self.call("/se/log", {"type": "browser"})
                if not line["message"].startswith(("chrome://", "chrome-untrusted://"))]
