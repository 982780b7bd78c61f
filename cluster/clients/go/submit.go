package fen

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"
)

// The timeout of the lookup that confirms a retried chain.
const lookupTimeout = 2 * time.Second

// statusTable maps status numbers to names.
type statusTable map[recordKind]map[uint16]string

// submitter sends the packed events of one call, in one or more requests.
type submitter struct {
	transport *transport
	names     atomic.Pointer[statusTable]
}

func recordsRequest(kind recordKind, records []byte) request {
	return request{method: http.MethodPost, path: "/v1/records/" + string(kind), body: records, isPacked: true}
}

func (s *submitter) sendAlone(ctx context.Context, kind recordKind, records []byte, state *call) ([]Result, error) {
	parts, err := split(kind, records)
	if err != nil {
		return nil, err
	}
	names, err := s.statusNames(ctx, state)
	if err != nil {
		return nil, err
	}
	all := make([]Result, 0, len(records)/recordBytes)
	for _, part := range parts {
		body, err := s.transport.send(ctx, recordsRequest(kind, part), state)
		var rejection *RequestError
		if errors.As(err, &rejection) && len(all) > 0 {
			return nil, &Incomplete{Results: all, Rejection: rejection}
		}
		if err != nil {
			return nil, err
		}
		results, err := unpackResults(part, body, names[kind])
		if err == nil {
			results, err = s.correctChains(ctx, kind, part, results, state)
		}
		if err != nil {
			return nil, err
		}
		// Each request of a long list has the full timeout.
		all, state = append(all, results...), newCall()
	}
	return all, nil
}

// statusNames fetches the table on first use.
func (s *submitter) statusNames(ctx context.Context, state *call) (statusTable, error) {
	if names := s.names.Load(); names != nil {
		return *names, nil
	}
	body, err := s.transport.send(ctx, statusesRequest, &call{started: state.started})
	var rejection *RequestError
	if errors.As(err, &rejection) && rejection.Status == http.StatusNotFound {
		return nil, fmt.Errorf("the cluster runs a release that this client does not support, upgrade it: %w", err)
	}
	if err != nil {
		return nil, err
	}
	var names statusTable
	if err := json.Unmarshal(body, &names); err != nil {
		return nil, err
	}
	s.names.Store(&names)
	return names, nil
}

// correctChains reports exists, after a retry, for every event of a chain that an earlier attempt has applied.
func (s *submitter) correctChains(ctx context.Context, kind recordKind, records []byte, results []Result, state *call) ([]Result, error) {
	if !state.wasRetried {
		return results, nil
	}
	tails := repeatedTails(records, results)
	var ids []Uint128
	for _, tail := range tails {
		for _, index := range tail {
			ids = append(ids, idOf(recordAt(records, index)))
		}
	}
	if len(ids) == 0 {
		return results, nil
	}
	lookup, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	stored, err := s.lookUpPacked(lookup, kind, ids)
	for _, tail := range tails {
		var corrected []Result
		for _, index := range tail {
			sent := recordAt(records, index)
			if err != nil {
				// A lookup needs read permission and every shard. Without it, the first event stands for its chain, which is atomic.
				corrected = append(corrected, results[tail[0]-1])
			} else if record, found := stored[idOf(sent)]; found && isStoredAs(kind, sent, record) {
				corrected = append(corrected, Result{binary.LittleEndian.Uint64(record[120:]), "exists"})
			}
		}
		if len(corrected) == len(tail) {
			copy(results[tail[0]:], corrected)
		}
	}
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	return results, nil
}

// lookUpPacked returns the records that exist, by id.
func (s *submitter) lookUpPacked(ctx context.Context, kind recordKind, ids []Uint128) (map[Uint128][]byte, error) {
	stored := map[Uint128][]byte{}
	if kind == accountRecords {
		accounts, err := find[Account](ctx, s.transport, "lookup_accounts", Fields{"ids": ids})
		for i := range accounts {
			stored[accounts[i].ID] = accounts[i].pack(nil)
		}
		return stored, err
	}
	transfers, err := find[Transfer](ctx, s.transport, "lookup_transfers", Fields{"ids": ids})
	for i := range transfers {
		stored[transfers[i].ID] = transfers[i].pack(nil)
	}
	return stored, err
}

func idOf(record []byte) Uint128 {
	return Uint128{Low: binary.LittleEndian.Uint64(record), High: binary.LittleEndian.Uint64(record[8:])}
}
