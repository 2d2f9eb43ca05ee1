"""Real Alertmanagers in the office, and a pager that keeps their messages."""

import json
import sys
import time
from http.server import BaseHTTPRequestHandler, HTTPServer

from commands import eventually

PAGER_PORT, ALERTMANAGER_PORTS = 9000, (9093, 9193)


class Pager:
    def __init__(self, network):
        self._network = network
        network.plug("pager", "office")
        (address,) = network.addresses["pager"]
        self.alertmanagers = [f"{address}:{port}" for port in ALERTMANAGER_PORTS]
        network.spawn("pager", sys.executable, "-u", __file__, log="pager")
        hook = {"url": f"http://127.0.0.1:{PAGER_PORT}", "send_resolved": False}
        pace = {"group_wait": "1s", "group_interval": "5s", "repeat_interval": "5s"}
        settings = {
            "route": {"receiver": "pager", "group_by": ["..."], **pace},
            "receivers": [{"name": "pager", "webhook_configs": [hook]}],
        }
        (network.folder / "alertmanager.yml").write_text(json.dumps(settings))
        for number, listener in enumerate(self.alertmanagers):
            network.spawn(
                "pager", "prometheus-alertmanager", "--config.file=alertmanager.yml",
                f"--storage.path=alertmanager{number}", f"--web.listen-address={listener}",
                "--cluster.listen-address=", log="alertmanager",
            )

    def alerts(self, name, since):
        """Returns the messages with this alert that have arrived after the time `since`."""
        lines = self._network.log("pager").split("\n")[:-1]
        alerts = [json.loads(line) for line in lines if line.startswith("{")]
        return [a for a in alerts if a["labels"]["alertname"] == name and a["arrival"] > since]

    def await_alert(self, name, since, **labels):
        def find():
            alerts = self.alerts(name, since)
            return next((a for a in alerts if labels.items() <= a["labels"].items()), None)

        return eventually(find, 300, what=f"the pager gets {name} {labels}", pause=1)

    def living_monitors(self):
        """Returns the monitors whose heartbeats still arrive, as a dead man's switch would."""
        beats = self.alerts("TenonMonitorAlive", time.time() - 20)
        return {beat["labels"]["monitor"] for beat in beats}


class Hook(BaseHTTPRequestHandler):
    def do_POST(self):
        message = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        for alert in message["alerts"]:
            print(json.dumps(alert | {"arrival": time.time()}))
        self.send_response(200)
        self.end_headers()

    def log_message(self, *_):
        pass


if __name__ == "__main__":
    HTTPServer(("127.0.0.1", PAGER_PORT), Hook).serve_forever()
