package fen

// This file has the rules for merging, splitting and retrying packed records without breaking linked chains.

import (
	"bytes"
	"encoding/binary"
	"fmt"
)

const (
	// Calls with more transfers are never merged.
	mergedCallMax = 1024
	flagsOffset   = 118
)

// recordKind is the last segment of a route for packed records.
type recordKind string

const (
	accountRecords  recordKind = "accounts"
	transferRecords recordKind = "transfers"
)

func recordAt(records []byte, index int) []byte {
	return records[index*recordBytes : (index+1)*recordBytes]
}

// hasFlag reports whether a record has any of the flags. Linked is the same bit in accounts and transfers.
func hasFlag(records []byte, index int, flags TransferFlags) bool {
	return TransferFlags(binary.LittleEndian.Uint16(records[index*recordBytes+flagsOffset:]))&flags != 0
}

// isMergeable reports whether a call's results are independent of its neighbours in a batch. An open chain would continue into the next
// call, and the first event of a batch decides whether all must be imported.
func isMergeable(transfers []byte) bool {
	count := len(transfers) / recordBytes
	if count == 0 || count > mergedCallMax || hasFlag(transfers, count-1, Linked) {
		return false
	}
	for index := 0; index < count; index++ {
		if hasFlag(transfers, index, Imported) {
			return false
		}
	}
	return true
}

// split divides a list into requests. Each starts between two chains, with an event that is imported if the list's first one is.
func split(kind recordKind, records []byte) ([][]byte, error) {
	count, imported := len(records)/recordBytes, Imported
	if kind == accountRecords {
		imported = TransferFlags(AccountImported)
	}
	mayStartAt := func(index int) bool {
		return !hasFlag(records, index-1, Linked) && hasFlag(records, index, imported) == hasFlag(records, 0, imported)
	}
	var parts [][]byte
	for start := 0; start < count; {
		end := minimum(start+BatchMax, count)
		for start < end && end < count && !mayStartAt(end) {
			end--
		}
		if end == start {
			return nil, fmt.Errorf("the events from index %d cannot be split into requests of %d: "+
				"a linked chain is too long, or imported events are mixed with others", start, BatchMax)
		}
		parts = append(parts, records[start*recordBytes:end*recordBytes])
		start = end
	}
	return parts, nil
}

// repeatedTails returns all indexes but the first of each chain that has the results of a repeated one: exists, then linked_event_failed.
func repeatedTails(records []byte, results []Result) [][]int {
	var tails [][]int
	for first, last := 0, 0; last < len(results); last++ {
		if hasFlag(records, last, Linked) {
			continue
		}
		var tail []int
		for index := first + 1; index <= last && results[index].Status == "linked_event_failed"; index++ {
			tail = append(tail, index)
		}
		if last > first && results[first].Status == "exists" && len(tail) == last-first {
			tails = append(tails, tail)
		}
		first = last + 1
	}
	return tails
}

// isStoredAs reports whether stored is the record that sent creates. Fields that the ledger fills in are not compared.
func isStoredAs(kind recordKind, sent, stored []byte) bool {
	same := func(start, end int) bool { return bytes.Equal(sent[start:end], stored[start:end]) }
	switch {
	case kind == accountRecords:
		return same(80, 120) // not the balances
	case hasFlag(sent, 0, PostPendingTransfer|VoidPendingTransfer):
		return same(64, 80) && same(118, 120) // pending_id and flags; the rest may be inherited
	case hasFlag(sent, 0, BalancingDebit|BalancingCredit):
		return same(16, 48) && same(64, 120) // not the amount
	default:
		return same(16, 120)
	}
}
