"""etcd and ZooKeeper. Each client connects to the leader, as Tenon's client does."""

from commands import free_port
from loads import Load
from store import Store, ask


class Etcd(Store):
    """Three members."""

    generator = "etcd-load"

    def start(self) -> None:
        ports = [free_port() for _ in range(6)]
        peers = {port: f"http://127.0.0.1:{peer}" for port, peer in zip(ports[:3], ports[3:])}
        members = ",".join(f"n{port}={peer}" for port, peer in peers.items())
        for port, peer in peers.items():
            url = f"http://127.0.0.1:{port}"
            self.spawn("etcd", "--name", f"n{port}", "--data-dir", self.folder / str(port),
                       "--initial-cluster", members, "--quota-backend-bytes", 8 << 30,
                       "--listen-client-urls", url, "--advertise-client-urls", url,
                       "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer,
                       "--log-level", "error")
        _address_leader(self, ports[:3], "GET /metrics HTTP/1.0\r\n\r\n",
                        ready="etcd_server_has_leader 1", leader="etcd_server_is_leader 1")

    def command(self, load: Load, seconds: int) -> list[str]:
        flags = ("endpoints", "workload", "clients", "value-size", "keys", "seconds", "connections")
        program, *values = super().command(load, seconds)
        return [program, *(f"-{flag}={value}" for flag, value in zip(flags, values))]


class ZooKeeper(Store):
    """An ensemble of three. It can only set nodes that exist."""

    generator = "zookeeper-load"
    workloads_on_filled_store = ("put", "get")

    def start(self) -> None:
        ports = [free_port() for _ in range(9)]
        members = [f"server.{n + 1}=127.0.0.1:{ports[3 + n]}:{ports[6 + n]}" for n in range(3)]
        for number, port in enumerate(ports[:3], start=1):
            data = self.folder / str(number)
            data.mkdir()
            (data / "myid").write_text(str(number))
            (data / "zoo.cfg").write_text("\n".join([
                "tickTime=2000", "initLimit=10", "syncLimit=5", f"dataDir={data}",
                "clientPortAddress=127.0.0.1", f"clientPort={port}", "admin.enableServer=false",
                "forceSync=yes", "maxClientCnxns=0", *members]))
            self.spawn("java", "-Xmx2g", "-cp", "/usr/share/java/*", f"-Dzookeeper.log.dir={data}",
                       "org.apache.zookeeper.server.quorum.QuorumPeerMain", data / "zoo.cfg")
        _address_leader(self, ports[:3], "srvr", ready="Mode: ", leader="Mode: leader")


def _address_leader(store: Store, ports: list[int], request: str, ready: str, leader: str) -> None:
    """Waits until all answers contain `ready`, and addresses the server that says `leader`."""

    def has_leader() -> bool:
        answers = {port: ask(port, request) for port in ports}
        store.address = next((f"127.0.0.1:{port}" for port in ports if leader in answers[port]), "")
        return bool(store.address) and all(ready in answer for answer in answers.values())

    store.wait_until("a cluster with a leader", has_leader)
