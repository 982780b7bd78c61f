"""The clearing house's own description of each scheme. It does not read Fen's profiles, so a mistake in one shows."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True)
class Scheme:
    name: str
    currency: str
    bank: str
    """The connected bank. The clearing house also plays `other_bank`."""
    other_bank: str
    house: str
    acceptance: str
    """The status with which a creditor's bank accepts a payment."""
    settled: str
    answer_seconds: float | None
    """How long an instant payment may take before it is rejected."""
    cycle_seconds: float | None = None
    return_name: str = "pacs.004.001.09"
    is_fednow: bool = False
    """Selects routing numbers, the business application header, the admi messages, camt.052 and camt.054. The message id
    identifies a transaction, a return settles like a payment, and the other bank sends again what has timed out."""


BICS = ("FENBDEFFXXX", "OTHRDEFFXXX", "CLRHDEFFXXX")
ROUTING_NUMBERS = ("123456780", "987654320", "000000013")

SCHEMES = {
    "sepa-instant": Scheme("sepa-instant", "EUR", *BICS, acceptance="ACCP", settled="ACCP", answer_seconds=7),
    "fednow": Scheme(
        "fednow",
        "USD",
        *ROUTING_NUMBERS,
        acceptance="ACTC",
        settled="ACSC",
        answer_seconds=20,
        return_name="pacs.004.001.10",
        is_fednow=True,
    ),
    "batch": Scheme("batch", "EUR", *BICS, acceptance="ACCP", settled="ACSC", answer_seconds=None, cycle_seconds=10),
}


def iban(bank_code: str, number: int) -> str:
    """Returns the German IBAN for an eight-digit bank code and an account number."""
    bban = f"{bank_code}{number:010}"
    return f"DE{98 - int(bban + '131400') % 97:02}{bban}"
