"""Addresses of nodes as people type them. clients/cases/README.md has the rule, which all clients share."""

import ipaddress
import os
import re
import ssl
from urllib.parse import parse_qsl, quote, unquote, urlencode, urlsplit

from ._spread import shuffled

# The options of redis-py that may stand behind an address. For the others the client relies on its own choice.
OPTIONS = re.compile(r"ssl_\w+|client_name|socket_connect_timeout|username|password")
SPREAD = re.compile(r"[?&]spread=(?:(true|1)|false|0)(?![^&\s,])", re.IGNORECASE)
# It quotes nothing, since any part before an @ may be a password.
UNREADABLE = (
    "an address with credentials can't be read: expected redis://user:password@host:port, "
    "with / ? % and blanks in the password percent-encoded"
)
File = str | os.PathLike[str]


def nodes(
    typed: str, user: str | None, password: str | None, tls: bool, tls_ca: File | None, name: str | None
) -> list[str]:
    """A URL for redis-py of each node. What the first address has before its host holds for all, and so do options."""
    if not isinstance(typed, str):
        raise TypeError(f"url is a {type(typed).__name__}, expected a text with commas between the nodes: 'db1, db2'")
    if not isinstance(tls, int | str | None):  # of an SSLContext, only that it is true would count
        raise TypeError(f"tls is a {type(tls).__name__}, expected True: give an authority's file as tls_ca")
    # The password may have commas in it.
    first = re.match(r"\s*(\w+://)?([^/?\s]*@)?", typed)
    assert first  # it matches anything
    urls, options = [], {}
    has_bare_name = False
    port = 6379 if first[1] else 9090
    parts = re.split(r"[\s,]+", typed[first.end() :])
    for i, part in enumerate(parts):
        own = re.fullmatch(r"(\w+://)?([^/?]*@)?(.*)", part)
        if not part or not own:
            continue
        scheme = (own[1] or first[1] or "redis://").lower()
        port = 6379 if own[1] else port  # as in all libraries for Redis, also for the addresses behind it
        if "@" in re.sub(r"\?\w+=.*", "", own[3]):
            raise ValueError(UNREADABLE)
        hidden = any("@" in later for later in parts[i + 1 :])
        host, query = _read(own[3], scheme, port, hidden, is_url=bool(own[1] or first[1]))
        typed_login = own[2] or first[2] or ""
        has_bare_name |= bool(re.fullmatch(r"[^:]+:?@", typed_login))
        login = _login(typed_login, user, password)
        urls.append(("rediss://" if tls or tls_ca else scheme) + login + host)
        options.update({k: v for k, v in parse_qsl(query) if OPTIONS.fullmatch(k)})
    if not urls:
        raise ValueError("no address of a node: expected host:port, or several with commas between")
    if has_bare_name and not password and "password" not in options:  # redis-cli takes that name for the password
        raise ValueError(
            "an address has a name but no password: expected redis://:PASSWORD@host, with the colon, or "
            "redis://USER:PASSWORD@host"
        )
    if spreads(typed):
        urls = shuffled(urls)
    if name:
        options["client_name"] = name
    if tls_ca:
        options["ssl_ca_certs"] = _authority(tls_ca)
    secure = {"ssl_check_hostname": "true", **options}  # redis-py 5 would take the certificate of any host
    return [f"{url}?{urlencode(secure if url.startswith('rediss') else options)}" for url in urls]


def renamed(url: str, name: str) -> str:
    """A URL of `nodes` whose connections have another name."""
    address, _, query = url.rpartition("?")
    return f"{address}?{urlencode({**dict(parse_qsl(query)), 'client_name': name})}"


def address_of(url: str) -> str:
    """The host and port in a URL of `nodes`."""
    return urlsplit(url).netloc.rpartition("@")[2]


def moved(url: str, address: str) -> str:
    """A URL of `nodes` with another host and port. It raises ValueError if they can't be read."""
    place, _ = _read(address, "redis://", 9090, hidden=False, is_url=False)
    start, _, query = url.rpartition("?")
    return f"{start.removesuffix(address_of(url))}{place}?{query}"


def is_verified(url: str) -> bool:
    """Whether TLS checks the certificate and the host name for a URL of `nodes`."""
    options = dict(parse_qsl(url.rpartition("?")[2].lower()))
    checks = options.get("ssl_check_hostname"), options.get("ssl_cert_reqs", "required")
    return url.startswith("rediss:") and checks == ("true", "required")


def spreads(typed: str) -> bool:
    return any(SPREAD.findall(typed))


def ignored_options(typed: str) -> list[str]:
    """The names of the options behind the addresses that `nodes` leaves out. The client speaks protocol 3 anyway."""
    names = re.findall(r"[?&](?!protocol=3\b)(\w+)=", SPREAD.sub("", typed))
    return [name for name in names if not OPTIONS.fullmatch(name)]


def _login(typed: str, user: str | None, password: str | None) -> str:
    """What stands before the host, encoded in full: the errors of urllib quote what it can't read."""
    own_user, _, own_password = typed.removesuffix("@").partition(":")
    user, password = user or unquote(own_user), password or unquote(own_password)
    return f"{quote(user, safe='')}:{quote(password, safe='')}@" if user or password else ""


def _authority(file: File) -> str:
    """redis-py would report a file that it can't use as a server that is away."""
    try:
        ssl.create_default_context(cafile=file)
    except OSError as e:
        raise ValueError(f"tls_ca: expected the path of a file with a certificate as PEM: {e}") from e
    return os.path.abspath(file)


def _read(address: str, scheme: str, otherwise: int, hidden: bool, is_url: bool) -> tuple[str, str]:
    """The host and port of an address, and its query. A `hidden` one may be a piece of a password."""

    def wrong(expected: str) -> ValueError:
        shown = address.partition("?")[0]
        if is_url:  # if it lacks its host, the password stands where the port is expected
            shown = re.sub(r"^([^\[:]*):(?!\d*(/\d*)?$).*", r"\1:***", shown)
        return ValueError(UNREADABLE if hidden or "@" in address else f"address {shown!r}: expected {expected}")

    if scheme not in ("redis://", "rediss://"):
        raise wrong(f"host:port or redis://host:port, not {scheme}")
    place, _, query = address.partition("?")
    place, _, path = place.partition("/")
    if path not in ("", "0"):
        raise wrong("no path: there is one database, number 0")
    if place.startswith("["):
        parts = re.fullmatch(r"\[([^]]*)\](?::(.*))?", place)
        if not parts or not _is_ipv6(parts[1]):
            raise wrong("an IPv6 address in brackets, then a colon and the port, as in [::1]:9090")
        host, port = parts[1], parts[2] or ""
    elif _is_ipv6(place.rpartition(":")[0]) and re.fullmatch(r"[0-9]*", place.rpartition(":")[2]):
        raise wrong("brackets around the IPv6 address, as in [::1]:9090")
    elif _is_ipv6(place):
        host, port = place, ""
    else:
        host, colon, port = place.rpartition(":") if ":" in place else (place, "", "")
        host = host or ("localhost" if colon and port else "")
    if port and not (re.fullmatch(r"[0-9]{1,9}", port) and 0 < int(port) < 1 << 16):
        raise wrong("a port of 1 to 65535")
    port = str(int(port or otherwise))
    if _is_ipv6(host):
        ip, percent, zone = host.partition("%")
        if zone.startswith("25") and len(zone) > 2:  # as a URL has it
            zone = zone[2:]
        return f"[{ip.lower()}{percent and '%25'}{zone}]:{port}", query
    if not _is_host(host):
        raise wrong("a host: a name or an IP address")
    return f"{host.lower()}:{port}", query


def _is_ipv6(host: str) -> bool:
    try:
        return ipaddress.ip_address(host).version == 6
    except ValueError:
        return False


def _is_host(host: str) -> bool:
    """What ends in a number is no name, but a wrong address."""
    try:
        ipaddress.ip_address(host)
        return True
    except ValueError:
        return bool(re.fullmatch(r"[\w-]+(\.[\w-]+)*\.?", host)) and not re.search(r"(^|\.)[0-9]+$", host)
