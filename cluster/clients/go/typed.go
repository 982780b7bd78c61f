package fen

// This file runs the generated methods: it builds the request, reports rejections and pending approvals, and follows pages.

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
)

// PendingApproval reports that nothing was applied yet: a checker must call ApproveProposal with ProposalID.
type PendingApproval struct {
	ProposalID int64
	Message    string
}

// WriteResult is the result of a write. A rejection is not a result: it is returned as a *Refused error.
type WriteResult[T any] struct {
	// Value is set if the write is in the ledger, through this call or an earlier one with the same id.
	Value T
	// Pending is set instead if the write waits for approval.
	Pending *PendingApproval
}

// Applied turns a pending approval into a *RequestError, for callers that do not expect to need approval:
//
//	outcome, err := fen.Applied(client.Repay(ctx, request))
func Applied[T any](result WriteResult[T], err error) (T, error) {
	if pending := result.Pending; pending != nil {
		err = &RequestError{Status: http.StatusForbidden, Reason: pending.Message, Code: "awaiting_approval", ProposalID: &pending.ProposalID}
	}
	return result.Value, err
}

// WriteOption is an optional argument of a write.
type WriteOption func(*request)

// WithReason says why a write is made. The approver and the audit log see it.
func WithReason(reason string) WriteOption {
	if strings.IndexFunc(reason, func(character rune) bool { return character < ' ' || character > '~' }) >= 0 {
		reason = "UTF-8''" + escape(reason)
	}
	return func(req *request) { req.reason = reason }
}

// route is how an operation is sent, and how its response is read.
type route struct {
	// The path has {} for each path argument.
	method, path string
	// One of body, first, list and bytes. First and list refer to the response's results.
	result string
	// The fields of each result that hold a status. Every status that is not in success is a rejection.
	statuses, success []string
	isNotIdempotent   bool
	// Whether the request is sent as the only element of events.
	isEvent bool
}

// invocation has the arguments of one call. The fields of request go in the query if the method is GET or there is content.
type invocation struct {
	arguments []any
	request   any
	content   *[]byte
	options   []WriteOption
	// Replaces the request's cursor.
	after string
}

// read returns the result of a call.
func read[T any](ctx context.Context, client *Client, route route, args invocation) (result T, err error) {
	req, err := route.requestOf(args)
	if err != nil {
		return result, err
	}
	call := newCall()
	if err := client.transport.makeContact(ctx, call); err != nil {
		return result, err
	}
	call.wasRetried = false
	body, err := client.transport.send(ctx, req, call)
	if err == nil {
		err = route.decode(body, &result)
	}
	var refused *Refused
	var rejection *RequestError
	if call.wasRetried && route.isNotIdempotent && (errors.As(err, &refused) || errors.As(err, &rejection) && rejection.ProposalID == nil) {
		// The suffix recommends a retry, which is not safe here.
		reason := strings.TrimSuffix(err.Error(), unknownOutcomeSuffix)
		err = &Unreachable{"the outcome is unknown: a response was lost, and the retry was rejected: " + reason}
	}
	return result, err
}

// write is like read, but a request that waits for approval is a result.
func write[T any](ctx context.Context, client *Client, route route, args invocation) (WriteResult[T], error) {
	value, err := read[T](ctx, client, route, args)
	var rejection *RequestError
	if errors.As(err, &rejection) && rejection.ProposalID != nil {
		return WriteResult[T]{Pending: &PendingApproval{*rejection.ProposalID, rejection.Reason}}, nil
	}
	return WriteResult[T]{Value: value}, err
}

// requestOf returns the request of a call.
func (route route) requestOf(args invocation) (request, error) {
	fields, err := fieldsOf(args.request)
	if err != nil {
		return request{}, err
	}
	req := request{method: route.method, path: route.path}
	if route.isNotIdempotent {
		req.id = newRequestID
	}
	for _, argument := range args.arguments {
		req.path = strings.Replace(req.path, "{}", escape(fmt.Sprint(argument)), 1)
	}
	for _, option := range args.options {
		option(&req)
	}
	if route.method == http.MethodGet || args.content != nil {
		if args.after != "" {
			fields["after"] = args.after
		}
		if args.content != nil {
			req.body, req.isPacked = *args.content, true
		}
		req.path += queryString(fields)
		return req, nil
	}
	if route.isEvent {
		fields = Fields{"events": []Fields{fields}}
	}
	req.body, err = json.Marshal(fields)
	return req, err
}

// fieldsOf returns the JSON fields of a request, with exact numbers.
func fieldsOf(model any) (Fields, error) {
	fields := Fields{}
	if model == nil {
		return fields, nil
	}
	body, err := marshalExact(model)
	if err != nil {
		return nil, err
	}
	decoder := json.NewDecoder(bytes.NewReader(body))
	decoder.UseNumber()
	err = decoder.Decode(&fields)
	return fields, err
}

func queryString(fields Fields) string {
	query, separator := "", "?"
	for name, value := range fields {
		items, isList := value.([]any)
		if !isList {
			items = []any{value}
		}
		texts := make([]string, len(items))
		for index, item := range items {
			texts[index] = fmt.Sprint(item)
		}
		query, separator = query+separator+name+"="+escape(strings.Join(texts, ",")), "&"
	}
	return query
}

func escape(text string) string { return strings.ReplaceAll(url.QueryEscape(text), "+", "%20") }

func (route route) decode(body []byte, result any) error {
	if content, isBytes := result.(*[]byte); isBytes {
		*content = body
		return nil
	}
	if route.result != "body" {
		var response struct{ Results json.RawMessage }
		var results []json.RawMessage
		if json.Unmarshal(body, &response) != nil || json.Unmarshal(response.Results, &results) != nil || route.result == "first" && len(results) == 0 {
			return fmt.Errorf("%s: the response has no results: %.60s", route.path, body)
		}
		if refusals := route.refusals(results); len(refusals) > 0 {
			return &Refused{refusals}
		}
		if body = response.Results; route.result == "first" {
			body = results[0]
		}
	}
	if err := json.Unmarshal(body, result); err != nil {
		return fmt.Errorf("%s: cannot read the response: %w", route.path, err)
	}
	return nil
}

func (route route) refusals(results []json.RawMessage) (refusals []Refusal) {
	for index, result := range results {
		var fields Fields
		// A result that is not an object is reported when it is decoded.
		if len(route.statuses) == 0 || json.Unmarshal(result, &fields) != nil {
			continue
		}
		for _, name := range route.statuses {
			status, isRejection := fields[name].(string)
			for _, success := range route.success {
				isRejection = isRejection && status != success
			}
			if isRejection {
				refusals = append(refusals, Refusal{index, status})
			}
		}
	}
	return refusals
}

// Iterator reads a long list, one page per request:
//
//	for lines.Next() { use(lines.Value()) }
//	if err := lines.Err(); err != nil { ... }
type Iterator[T any] struct {
	fetch  func(after string) (page[T], error)
	rest   page[T]
	value  T
	err    error
	isLast bool
}

type page[T any] struct {
	items  []T
	next   *string
	faults []string
}

// iterate follows the pages of type P, which open takes apart.
func iterate[P, T any](ctx context.Context, client *Client, route route, args invocation, open func(P) page[T]) *Iterator[T] {
	return &Iterator[T]{fetch: func(after string) (page[T], error) {
		args.after = after
		response, err := read[P](ctx, client, route, args)
		return open(response), err
	}}
}

// Next advances to the next item. It returns false at the end of the list, and after an error.
func (it *Iterator[T]) Next() bool {
	for it.err == nil && len(it.rest.items) == 0 && !it.isLast {
		after := ""
		if it.rest.next != nil {
			after = *it.rest.next
		}
		it.rest, it.err = it.fetch(after)
		if len(it.rest.faults) > 0 {
			it.err = errors.New("part of the history cannot be read: " + strings.Join(it.rest.faults, "; "))
		}
		it.isLast = it.rest.next == nil || *it.rest.next == ""
	}
	if it.err != nil || len(it.rest.items) == 0 {
		return false
	}
	it.value, it.rest.items = it.rest.items[0], it.rest.items[1:]
	return true
}

// Value returns the current item.
func (it *Iterator[T]) Value() T { return it.value }

// Err returns the error that ended the iteration, or nil.
func (it *Iterator[T]) Err() error { return it.err }
