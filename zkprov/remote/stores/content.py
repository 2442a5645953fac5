"""What a store of any type contains, and why it may not open."""

# Values of `zkprov.model.host.certificates.Lock`.
NO_PASSWORD = "no password"  # noqa: S105 - no password
WRONG_PASSWORD = "wrong password"  # noqa: S105
WRONG_FLAG = "wrong flag"
KEY_PASSWORD = "key password"  # noqa: S105
NEEDLESS_PASSWORD = "needless password"  # noqa: S105


class Content:
    """The part of a store that ZooKeeper uses.

    `certificates`: in DER; of a key store its chain, of a trust store those that are trusted
    `key`: the private key as PEM; empty if there is none. It never leaves the host
    `key_form`: a value of `zkprov.model.host.certificates.KeyForm`
    `damage`: the first error in a file of which other parts could be read
    """

    __slots__ = ("certificates", "damage", "key", "key_form")

    def __init__(self, certificates: "list[bytes]", key: str = "", key_form: str = "none", damage: str = "") -> None:
        self.certificates = certificates
        self.key = key
        self.key_form = key_form
        self.damage = damage


class NotOpened(Exception):
    """`field`: the field of `zkprov.observe.host.files.StoreFile` that gets the text. No text has a part of the store."""

    field = ""


class Locked(NotOpened):
    """The password does not suit the store. The text is one of the values above."""

    field = "lock"


class Damaged(NotOpened):
    """ZooKeeper could not load the store with any password."""

    field = "damage"


class Unchecked(NotOpened):
    """zkprov cannot open the store, although ZooKeeper may."""

    field = "unchecked"


class StoreUndecided(Exception):
    """The attempt to open the store gave no result. That says nothing about the store, so it is never cached."""


SEVERAL_KEYS = "it has several keys, and Java chooses one for each connection"
