package fen

import (
	"crypto/rand"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math"
	"math/big"
	"regexp"
	"strings"
	"sync"
	"time"
)

const (
	recordBytes = 128
	resultBytes = 16
	// The most decimals that a 128-bit amount can have.
	digitsMax = 38
)

// Uint128 is an id or an amount.
type Uint128 struct {
	High, Low uint64
}

// ToID converts a uint64 to an id or an amount.
func ToID(number uint64) Uint128 {
	return Uint128{Low: number}
}

// ParseID reads decimal digits.
func ParseID(text string) (Uint128, error) {
	number, ok := new(big.Int).SetString(text, 10)
	if !ok || number.Sign() < 0 || number.BitLen() > 128 {
		return Uint128{}, fmt.Errorf("'%s' is not an unsigned integer of at most 128 bits", text)
	}
	low := new(big.Int).And(number, new(big.Int).SetUint64(^uint64(0)))
	return Uint128{High: new(big.Int).Rsh(number, 64).Uint64(), Low: low.Uint64()}, nil
}

// Big converts the number for arithmetic.
func (number Uint128) Big() *big.Int {
	high := new(big.Int).Lsh(new(big.Int).SetUint64(number.High), 64)
	return high.Or(high, new(big.Int).SetUint64(number.Low))
}

func (number Uint128) String() string {
	if number.High == 0 {
		return fmt.Sprint(number.Low)
	}
	return number.Big().String()
}

// MarshalJSON writes decimal digits in quotes.
func (number Uint128) MarshalJSON() ([]byte, error) {
	return []byte(`"` + number.String() + `"`), nil
}

// UnmarshalJSON reads decimal digits, quoted or not.
func (number *Uint128) UnmarshalJSON(text []byte) error {
	read, err := ParseID(strings.Trim(string(text), `"`))
	*number = read
	return err
}

var (
	idLock sync.Mutex
	lastID Uint128
)

// NewID returns a unique id: 48 bits of milliseconds, then 80 random bits.
// Each id is greater than the last, also in its upper half, which is an account's customer number.
func NewID() Uint128 {
	var random [10]byte
	if _, err := rand.Read(random[:]); err != nil {
		panic("cannot read random numbers: " + err.Error())
	}
	now := uint64(time.Now().UnixMilli())
	fresh := Uint128{High: now<<16 | uint64(binary.LittleEndian.Uint16(random[8:])), Low: binary.LittleEndian.Uint64(random[:8])}
	idLock.Lock()
	defer idLock.Unlock()
	if now <= lastID.High>>16 {
		fresh = Uint128{High: lastID.High + 1, Low: lastID.Low + 1}
	}
	lastID = fresh
	return fresh
}

// NewIDFor is NewID for a transfer or a loan event. Pass the account of the customer who pays or borrows, or the payee's if the bank
// pays. The id's home is then that customer's slot, which saves a sharded cluster a round trip to another shard.
func NewIDFor(payer Uint128) Uint128 {
	id, customer := NewID(), payer.High
	if customer == 0 {
		customer = payer.Low
	}
	id.Low &^= 0xfff
	id.Low |= slot(id.High^id.Low) ^ slot(customer)
	return id
}

// slot returns the upper 12 bits of the SplitMix64 finalizer.
func slot(number uint64) uint64 {
	number = (number ^ number>>30) * 0xbf58476d1ce4e5b9
	return ((number ^ number>>27) * 0x94d049bb133111eb) >> 52
}

var decimalAmount = regexp.MustCompile(`^\+?[0-9]+(\.[0-9]*)?$`)

// ToMinor converts a decimal amount to minor units exactly: "250.00" is 25000. Digits is the currency's number of decimals: 0 for the
// yen, 3 for the Kuwaiti dinar.
func ToMinor(amount string, digits int) (Uint128, error) {
	if digits < 0 || digits > digitsMax {
		return Uint128{}, fmt.Errorf("digits must be 0 to %d", digitsMax)
	}
	whole, decimals, _ := strings.Cut(amount, ".")
	decimals = strings.TrimRight(decimals, "0")
	if !decimalAmount.MatchString(amount) || len(decimals) > digits {
		return Uint128{}, fmt.Errorf("'%s' is not an amount with at most %d decimals", amount, digits)
	}
	return ParseID(whole + decimals + strings.Repeat("0", digits-len(decimals)))
}

// AccountFlags are the options of an account.
type AccountFlags uint16

// The flags of accounts.
const (
	AccountLinked AccountFlags = 1 << iota
	DebitsMustNotExceedCredits
	CreditsMustNotExceedDebits
	AccountHistory
	AccountImported
	AccountClosed
)

// TransferFlags are the options of a transfer.
type TransferFlags uint16

// The flags of transfers.
const (
	Linked TransferFlags = 1 << iota
	Pending
	PostPendingTransfer
	VoidPendingTransfer
	BalancingDebit
	BalancingCredit
	ClosingDebit
	ClosingCredit
	Imported
)

var accountFlagNames = []string{
	"linked", "debits_must_not_exceed_credits", "credits_must_not_exceed_debits", "history", "imported", "closed",
}
var transferFlagNames = []string{
	"linked", "pending", "post_pending_transfer", "void_pending_transfer", "balancing_debit", "balancing_credit", "closing_debit",
	"closing_credit", "imported",
}

// UnmarshalJSON reads the flags' names.
func (flags *AccountFlags) UnmarshalJSON(text []byte) error {
	bits, err := flagBits(text, accountFlagNames)
	*flags = AccountFlags(bits)
	return err
}

// UnmarshalJSON reads the flags' names.
func (flags *TransferFlags) UnmarshalJSON(text []byte) error {
	bits, err := flagBits(text, transferFlagNames)
	*flags = TransferFlags(bits)
	return err
}

func flagBits(text []byte, known []string) (uint16, error) {
	var names []string
	if err := json.Unmarshal(text, &names); err != nil {
		return 0, err
	}
	var bits uint16
	for _, name := range names {
		for bit, one := range known {
			if one == name {
				bits |= 1 << bit
			}
		}
	}
	return bits, nil
}

// Account is an account. Its balances are in minor units; they are zero in a request.
type Account struct {
	ID             Uint128      `json:"id"`
	DebitsPending  Uint128      `json:"debits_pending"`
	DebitsPosted   Uint128      `json:"debits_posted"`
	CreditsPending Uint128      `json:"credits_pending"`
	CreditsPosted  Uint128      `json:"credits_posted"`
	UserData128    Uint128      `json:"user_data_128"`
	UserData64     uint64       `json:"user_data_64"`
	UserData32     uint32       `json:"user_data_32"`
	Ledger         uint32       `json:"ledger"` // Currency or asset, such as 156 for yuan.
	Code           uint16       `json:"code"`   // The account type in the bank's chart of accounts.
	Flags          AccountFlags `json:"flags"`
	Timestamp      uint64       `json:"timestamp"` // Nanoseconds since 1970.
}

// Transfer is a debit and a credit of one amount, in minor units.
type Transfer struct {
	ID              Uint128       `json:"id"`
	DebitAccountID  Uint128       `json:"debit_account_id"`
	CreditAccountID Uint128       `json:"credit_account_id"`
	Amount          Uint128       `json:"amount"`
	PendingID       Uint128       `json:"pending_id"` // The pending transfer to post or void.
	UserData128     Uint128       `json:"user_data_128"`
	UserData64      uint64        `json:"user_data_64"`
	UserData32      uint32        `json:"user_data_32"`
	Timeout         uint32        `json:"timeout"` // Seconds until a pending transfer expires; zero means never.
	Ledger          uint32        `json:"ledger"`
	Code            uint16        `json:"code"` // The transfer type, defined by the bank.
	Flags           TransferFlags `json:"flags"`
	Timestamp       uint64        `json:"timestamp"` // Nanoseconds since 1970.

	// AllowZeroAmount states that an Amount of zero is intended. Otherwise zero is an omitted amount, which only a void or a closing
	// transfer may have.
	AllowZeroAmount bool `json:"-"`
}

// FullAmount is the Amount that posts all of a reservation, or all that a balancing transfer can move.
var FullAmount = Uint128{High: math.MaxUint64, Low: math.MaxUint64}

func (transfer *Transfer) lacksAmount() bool {
	return transfer.Amount == Uint128{} && !transfer.AllowZeroAmount && transfer.Flags&(VoidPendingTransfer|ClosingDebit|ClosingCredit) == 0
}

func (account *Account) pack(to []byte) []byte {
	to = packWide(to, account.ID, account.DebitsPending, account.DebitsPosted, account.CreditsPending, account.CreditsPosted, account.UserData128)
	return packRest(to, account.UserData64, [3]uint32{account.UserData32, 0, account.Ledger}, account.Code, uint16(account.Flags), account.Timestamp)
}

func (transfer *Transfer) pack(to []byte) []byte {
	to = packWide(to, transfer.ID, transfer.DebitAccountID, transfer.CreditAccountID, transfer.Amount, transfer.PendingID, transfer.UserData128)
	return packRest(to, transfer.UserData64, [3]uint32{transfer.UserData32, transfer.Timeout, transfer.Ledger}, transfer.Code, uint16(transfer.Flags), transfer.Timestamp)
}

func packWide(to []byte, numbers ...Uint128) []byte {
	for _, number := range numbers {
		to = binary.LittleEndian.AppendUint64(to, number.Low)
		to = binary.LittleEndian.AppendUint64(to, number.High)
	}
	return to
}

func packRest(to []byte, data uint64, middle [3]uint32, code, flags uint16, timestamp uint64) []byte {
	to = binary.LittleEndian.AppendUint64(to, data)
	for _, number := range middle {
		to = binary.LittleEndian.AppendUint32(to, number)
	}
	to = binary.LittleEndian.AppendUint16(to, code)
	to = binary.LittleEndian.AppendUint16(to, flags)
	return binary.LittleEndian.AppendUint64(to, timestamp)
}

// Result is the result of one event.
type Result struct {
	Timestamp uint64
	Status    string
}

// IsDone reports whether the event is in the ledger, through this call or an earlier one with the same id.
func (result Result) IsDone() bool {
	return result.Status == "created" || result.Status == "exists"
}

// unpackResults reads the response to records.
func unpackResults(records, packed []byte, names map[uint16]string) ([]Result, error) {
	count := len(records) / recordBytes
	if len(packed) != count*resultBytes {
		return nil, fmt.Errorf("the response to %d events has %d bytes", count, len(packed))
	}
	results := make([]Result, 0, count)
	for ; len(packed) > 0; packed = packed[resultBytes:] {
		number := binary.LittleEndian.Uint16(packed[8:])
		status, known := names[number]
		if !known {
			status = fmt.Sprint("status_", number)
		}
		results = append(results, Result{binary.LittleEndian.Uint64(packed), status})
	}
	return results, nil
}
