package fen

import (
	"fmt"
	"strconv"
)

// Unreachable reports that no node responded in time. The request may have been applied; it is safe to send it again with the same ids.
type Unreachable struct{ reason string }

func (err *Unreachable) Error() string { return err.reason }

// unknownOutcomeSuffix ends the reason of a rejection that follows a possible execution. Nodes use the same text.
const unknownOutcomeSuffix = "; the outcome is unknown, because the request may already have been executed " +
	"in whole or in part: retry it with the same ids"

// RequestError reports that the request was rejected as a whole. Nothing was applied, unless OutcomeUnknown is set.
type RequestError struct {
	// Status is the HTTP status: 400 for an invalid request, 401 or 403 for missing permission, 507 for a full disk.
	Status int `json:"-"`
	// Field is the path of the invalid field, such as events[0].amount; empty if the error is not about one field.
	Field  string `json:"field"`
	Reason string `json:"reason"`
	// Code is the stable error code, such as not_found.
	Code ErrorCode `json:"code"`
	// ProposalID is the id of the approval request, if Code is awaiting_approval.
	ProposalID *int64 `json:"proposal"`
	// ErrorCause is why the request failed, such as missing_role with its fields. It is nil if the node sent no valid cause.
	ErrorCause *ErrorCause `json:"cause,omitempty"`
	// OutcomeUnknown is whether the request may have been applied in whole or in part. If so, resolve the cause and retry with the same ids.
	OutcomeUnknown bool `json:"-"`
}

// markOutcomeUnknown marks a rejection as a node does if the request may have been executed.
func (err *RequestError) markOutcomeUnknown() {
	if !err.OutcomeUnknown && err.ProposalID == nil {
		err.OutcomeUnknown, err.Reason = true, err.Reason+unknownOutcomeSuffix
	}
}

func (err *RequestError) Error() string {
	if err.Field == "" {
		return err.Reason
	}
	return err.Field + ": " + err.Reason
}

// Incomplete reports that a long list was split into several requests, and one was rejected after earlier ones had been applied. It does
// not unwrap to the RequestError, which callers take to mean that nothing was applied.
type Incomplete struct {
	// Results are those of the events before the rejected request.
	Results []Result
	// Rejection is the error of that request.
	Rejection *RequestError
}

func (err *Incomplete) Error() string {
	return fmt.Sprintf("the first %d events were processed, then a request was rejected: %s", len(err.Results), err.Rejection)
}

// Refusal is the index (Place) of a rejected event in its batch, and its status.
type Refusal struct {
	Place  int
	Status string
}

// Refused lists the events that the ledger rejected.
type Refused struct {
	Refusals []Refusal
}

func (refused *Refused) Error() string {
	first := refused.Refusals[0]
	text := "event " + strconv.Itoa(first.Place) + ": " + first.Status
	if more := len(refused.Refusals) - 1; more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}

// Is reports whether an event was rejected with a status, such as LoanStatusLoanNotFound. It makes errors.Is(err, status) work.
func (refused *Refused) Is(target error) bool {
	status, isStatus := target.(interface{ status() string })
	for _, refusal := range refused.Refusals {
		if isStatus && refusal.Status == status.status() {
			return true
		}
	}
	return false
}

// Check returns nil if every event is in the ledger, through this call or an earlier one with the same id. Otherwise it returns err, or a
// *Refused:
//
//	err := fen.Check(client.CreateTransfers(ctx, transfers))
func Check(results []Result, err error) error {
	if err != nil {
		return err
	}
	refused := &Refused{}
	for index, result := range results {
		if !result.IsDone() {
			refused.Refusals = append(refused.Refusals, Refusal{index, result.Status})
		}
	}
	if len(refused.Refusals) == 0 {
		return nil
	}
	return refused
}
