"""The forms of decimals and instants."""

from datetime import UTC, datetime, timedelta
from decimal import Decimal

# Without a limit, the few bytes of 1e999999999 could become a billion digits.
_DIGITS_MAX = 10_000
_UNIX_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
# Swift's `put(json:)` writes a date as the seconds since this instant.
_SWIFT_EPOCH = datetime(2001, 1, 1, tzinfo=UTC)
_LAST_INSTANT = datetime(9999, 12, 31, 23, 59, 59, 999_000, tzinfo=UTC)
_MILLISECOND = timedelta(milliseconds=1)


def checked(number: Decimal) -> Decimal:
    """Raises `ValueError` unless the number has a short form without an exponent."""
    _, digits, exponent = number.as_tuple()
    if not isinstance(exponent, int):
        raise ValueError(f"JSON cannot express {number}")  # noqa: TRY004
    if max(len(digits), len(digits) + exponent, -exponent) > _DIGITS_MAX:
        raise ValueError(f"a decimal may have {_DIGITS_MAX} digits")
    return number


def decimal_text(number: Decimal, keeps_scale: bool) -> str:
    """Returns the plain digits. Unlike `Decimal.normalize`, it never rounds to the precision of a context."""
    text = format(checked(number if number else number.copy_abs()), "f")
    return text if keeps_scale or "." not in text else text.rstrip("0").rstrip(".")


def unix_milliseconds(instant: datetime) -> int:
    """Returns the nearest millisecond since 1970. As in Swift, a half rounds away from 1970."""
    if instant.utcoffset() is None:
        raise ValueError("a datetime without a time zone is no instant: give it a tzinfo")
    count = (abs(instant - _UNIX_EPOCH) + _MILLISECOND / 2) // _MILLISECOND
    return count if instant >= _UNIX_EPOCH else -count


def instant_text(instant: datetime) -> str:
    """Returns the nearest millisecond in RFC 3339."""
    # The nearest millisecond of `datetime.max` lies in the year 10000.
    nearest = _UNIX_EPOCH + min(unix_milliseconds(instant) * _MILLISECOND, _LAST_INSTANT - _UNIX_EPOCH)
    return nearest.isoformat(timespec="milliseconds").replace("+00:00", "Z")


def instant_from_text(text: str) -> datetime:
    """Raises `ValueError` unless the text has a time zone."""
    instant = datetime.fromisoformat(text)
    if instant.tzinfo is None:
        raise ValueError("the time zone is missing")
    return instant


def instant_from_seconds(seconds: Decimal) -> datetime:
    """Returns the instant of a number that Swift has written."""
    return _SWIFT_EPOCH + timedelta(seconds=float(seconds))
