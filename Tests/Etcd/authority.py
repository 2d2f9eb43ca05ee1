"""A certificate authority outside Tenon, such as kubeadm creates for etcd."""

from pathlib import Path

from servers import ClusterTest, run


class Authority:
    def __init__(self, folder: Path) -> None:
        folder.mkdir()
        self.folder, self.file, self.key = folder, folder / "ca.crt", folder / "ca.key"
        self.request("ca")

    def request(self, name: str, *flags: object, subject: str = "") -> tuple[Path, Path]:
        files = self.folder / f"{name}.crt", self.folder / f"{name}.key"
        run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-subj", subject or f"/CN={name}",
            "-out", files[0], "-keyout", files[1], *flags)
        return files

    def issue(self, name: str) -> tuple[Path, Path]:
        """Returns a certificate for a common name and for 127.0.0.1, and its key."""
        return self.request(
            name, "-CA", self.file, "-CAkey", self.key, "-addext", "subjectAltName=IP:127.0.0.1",
            "-addext", "basicConstraints=CA:FALSE")

    def unusual_flags(self, subject: str, *extensions: str) -> list[object]:
        """Returns the flags of curl for a certificate with this subject. It replaces the previous one."""
        certificate, key = self.request(
            "unusual", "-CA", self.file, "-CAkey", self.key,
            *(word for text in ("basicConstraints=CA:FALSE", *extensions) for word in ("-addext", text)),
            subject=subject)
        return ["--cacert", self.file, "--cert", certificate, "--key", key]

    def client_flags(self, name: str) -> list[object]:
        """Returns the flags of etcdctl and of curl."""
        certificate, key = self.issue(name)
        return ["--cacert", self.file, "--cert", certificate, "--key", key]

    def revoke(self, name: str) -> Path:
        """Returns the new list of revoked certificates."""
        (self.folder / "index").touch()
        (self.folder / "settings").write_text("[own]\ndatabase = index\ndefault_md = sha256\n")
        for step in ["-revoke", f"{name}.crt"], ["-gencrl", "-crldays", "1", "-out", "crl"]:
            run("openssl", "ca", "-config", "settings", "-name", "own", "-cert", self.file,
                "-keyfile", self.key, *step, cwd=self.folder)
        return self.folder / "crl"

    def gateway_flags(self, test: ClusterTest, rules: dict[str, list[str]]) -> list[object]:
        """Creates the keyspace and the roles of principals. Returns the flags of a gateway."""
        certs = test.folder / "cluster/certs"
        test.tenon("keyspace", "create", "etcd", "--split-above", "never")
        test.tenon("cert", "client", "gateway", "--ca", certs)
        for name, allowed in (rules | {"gateway": ["etcd: read,write,export"]}).items():
            test.tenon("access", "role", "create", name, *(f"--allow={rule}" for rule in allowed))
            test.tenon("access", "grant", name, name)
        certificate, key = self.issue("server")
        return ["--certs", certs / "gateway", f"--cert-file={certificate}", f"--key-file={key}",
                f"--trusted-ca-file={self.file}"]
