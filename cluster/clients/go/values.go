package fen

import (
	"crypto/rand"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math"
	"math/big"
	"strings"
	"time"
)

const dateLayout = "2006-01-02"

// Ptr returns a pointer to a value, for the optional fields of a request.
func Ptr[T any](value T) *T { return &value }

// Date is a business date. It has no time zone.
type Date struct {
	Year  int
	Month time.Month
	Day   int
}

// DateOf returns the date of a point in time, in its own location.
func DateOf(instant time.Time) Date {
	year, month, day := instant.Date()
	return Date{year, month, day}
}

// AddDays returns a later date, or an earlier one if days is negative.
func (date Date) AddDays(days int) Date {
	return DateOf(time.Date(date.Year, date.Month, date.Day+days, 0, 0, 0, 0, time.UTC))
}

func (date Date) String() string {
	return fmt.Sprintf("%04d-%02d-%02d", date.Year, date.Month, date.Day)
}

// MarshalText writes 2026-03-02. It rejects a date that does not exist, such as 30 February.
func (date Date) MarshalText() ([]byte, error) {
	if date.AddDays(0) != date {
		return nil, fmt.Errorf("%s is not a date", date)
	}
	return []byte(date.String()), nil
}

// UnmarshalText reads 2026-03-02.
func (date *Date) UnmarshalText(text []byte) error {
	instant, err := time.Parse(dateLayout, string(text))
	*date = DateOf(instant)
	return err
}

// Decimal is an exact decimal such as "7.2". Rates are percentages.
type Decimal string

// Amount is money in minor units: a Uint128 or a BigAmount.
type Amount interface{ Big() *big.Int }

// Sum adds amounts.
func Sum(amounts ...Amount) BigAmount {
	sum := new(big.Int)
	for _, amount := range amounts {
		sum.Add(sum, amount.Big())
	}
	return BigAmountOf(sum)
}

// FromMinor converts minor units to a decimal amount: 25000 is "250.00". Digits is the currency's number of decimals.
func FromMinor(amount Amount, digits uint8) string {
	unit := new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(digits)), nil)
	return new(big.Rat).SetFrac(amount.Big(), unit).FloatString(int(digits))
}

// BigAmount is money in minor units that may be negative or exceed 128 bits. The zero value is 0.
type BigAmount struct{ digits string }

// BigAmountOf converts a big.Int.
func BigAmountOf(number *big.Int) BigAmount {
	if number.Sign() == 0 {
		return BigAmount{}
	}
	return BigAmount{number.String()}
}

// Big converts the amount for arithmetic.
func (amount BigAmount) Big() *big.Int {
	number, _ := new(big.Int).SetString(amount.String(), 10)
	return number
}

// Uint128 converts the amount for a request, or fails if it is negative or too large.
func (amount BigAmount) Uint128() (Uint128, error) { return ParseID(amount.String()) }

func (amount BigAmount) String() string {
	if amount.digits == "" {
		return "0"
	}
	return amount.digits
}

// MarshalText writes decimal digits.
func (amount BigAmount) MarshalText() ([]byte, error) { return []byte(amount.String()), nil }

// UnmarshalText reads decimal digits.
func (amount *BigAmount) UnmarshalText(text []byte) error {
	number, ok := new(big.Int).SetString(string(text), 10)
	if !ok {
		return fmt.Errorf("'%s' is not an integer", text)
	}
	*amount = BigAmountOf(number)
	return nil
}

// AmountOrKeyword is either Exactly an amount, or a constant such as AmountDue.
type AmountOrKeyword string

// Exactly converts an amount in minor units.
func Exactly(amount Amount) AmountOrKeyword { return AmountOrKeyword(amount.Big().String()) }

// Amount returns the minor units, or false for a keyword.
func (value AmountOrKeyword) Amount() (Uint128, bool) {
	amount, err := ParseID(string(value))
	return amount, err == nil
}

// FromUUID returns the id with the 128 bits of a UUID.
func FromUUID(uuid string) (Uint128, error) {
	if bits, err := hex.DecodeString(strings.ReplaceAll(uuid, "-", "")); err == nil && len(bits) == 16 {
		id := Uint128{High: binary.BigEndian.Uint64(bits), Low: binary.BigEndian.Uint64(bits[8:])}
		if strings.EqualFold(id.UUID(), uuid) {
			return id, nil
		}
	}
	return Uint128{}, fmt.Errorf("'%s' is not a UUID", uuid)
}

// UUID returns the UUID with the 128 bits of an id.
func (number Uint128) UUID() string {
	digits := fmt.Sprintf("%016x%016x", number.High, number.Low)
	return strings.Join([]string{digits[:8], digits[8:12], digits[12:16], digits[16:20], digits[20:]}, "-")
}

// CustomerOf returns the number of an account's customer: the upper 64 bits of the id, or the whole id if those are zero. The bank's own
// accounts, whose upper half is all ones, have none.
func CustomerOf(account Uint128) (Uint128, error) {
	customer := account.High
	if customer == 0 {
		customer = account.Low
	}
	if customer == 0 || customer == math.MaxUint64 {
		return Uint128{}, fmt.Errorf("%s is not the id of a customer's account", account)
	}
	return ToID(customer), nil
}

// NewLoanID returns a new id for a loan, receivable or credit decision in the slot of a customer's account, so that one shard serves
// both. The upper 64 bits are the customer's number and the lower 64 bits are random.
func NewLoanID(account Uint128) (Uint128, error) {
	customer, err := CustomerOf(account)
	if err != nil {
		return Uint128{}, err
	}
	var random [8]byte
	if _, err := rand.Read(random[:]); err != nil {
		return Uint128{}, err
	}
	return Uint128{High: customer.Low, Low: binary.LittleEndian.Uint64(random[:])}, nil
}
