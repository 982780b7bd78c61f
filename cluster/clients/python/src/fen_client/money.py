"""Exact conversion between decimal amounts and integer minor units, independent of the `decimal` context."""

from __future__ import annotations

import operator
from decimal import Decimal, InvalidOperation

_DIGITS_MAX = 39
"""The number of decimal digits in the largest 128-bit amount."""


class _NotANumber(ValueError, InvalidOperation):
    """Callers may catch either base class."""


def to_minor(amount: str | int | Decimal, digits: int = 2) -> int:
    """`to_minor("250.00")` is 25000. `digits` is the currency's number of decimals: 0 for the yen, 3 for the Kuwaiti dinar.

    Raises `TypeError` for a float, and `ValueError` if the amount has more decimals or does not fit in 128 bits.
    """
    if isinstance(amount, bool) or not isinstance(amount, str | int | Decimal):
        raise TypeError(f"an amount must be a string, an int or a Decimal, not {type(amount).__name__}")
    digits = _checked_digits(digits)
    try:
        # Unlike arithmetic, the constructor never rounds.
        number = Decimal(amount)
    except InvalidOperation:
        number = Decimal("NaN")
    if not number.is_finite():
        raise _NotANumber(f"{amount!r} is not a decimal number")
    if number.is_zero():
        return 0
    too_precise = f"{amount} has more than {digits} decimals"
    too_large = f"{amount} does not fit in 128 bits"
    # Checked first, so that an exponent such as 1e999999999 is never expanded.
    if not 0 <= number.adjusted() + digits < _DIGITS_MAX:
        raise ValueError(too_precise if number.adjusted() + digits < 0 else too_large)
    numerator, denominator = number.as_integer_ratio()
    minor, remainder = divmod(numerator * 10**digits, denominator)
    if remainder:
        raise ValueError(too_precise)
    if abs(minor) >> 128:
        raise ValueError(too_large)
    return int(minor)


def from_minor(amount: int, digits: int = 2) -> Decimal:
    """`from_minor(25000)` is `Decimal("250.00")`."""
    return Decimal((amount < 0, tuple(int(digit) for digit in str(abs(amount))), -_checked_digits(digits)))


def _checked_digits(digits: int) -> int:
    if not 0 <= operator.index(digits) < _DIGITS_MAX:
        raise ValueError(f"digits must be 0 to {_DIGITS_MAX - 1}")
    return operator.index(digits)
