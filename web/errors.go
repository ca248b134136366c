package web

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"syscall"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/internal/yamlfile"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/journal"
	"github.com/weirstream/weir/node"
)

// errorCodes gives codes to the errors of the packages below api. The first match counts, so the faults of the server
// come first: they explain whatever else went wrong.
var errorCodes = []struct {
	code    api.Code
	matches func(error) bool
}{
	{api.Unavailable, is(jobmanager.ErrNotLeading, cluster.ErrNotLeader, context.Canceled)},
	{api.Internal, is(node.ErrStore, cluster.ErrAppend, fsm.ErrUnknown, syscall.ENOSPC, syscall.EIO, syscall.EMFILE)},
	{api.Internal, as[*journal.DamagedError]},
	{api.NotFound, is(jobmanager.ErrNotFound, jobmanager.ErrNoJob, jobmanager.ErrNoNode, token.ErrNoToken)},
	{api.Forbidden, as[*catalog.DeniedError]},
	{api.Conflict, as[*fsm.LiveError]},
}

func is(targets ...error) func(error) bool {
	return func(err error) bool {
		return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
	}
}

func as[E error](err error) bool {
	_, ok := errors.AsType[E](err)
	return ok
}

// classify gives a handler's error its code. The engine refuses a change for many reasons that have no value of their
// own, while its faults come from the few places that errorCodes lists. An unknown error of a change is therefore a
// refusal. A read cannot be refused, so there it is a fault.
func (op *operation) classify(err error) *api.Error {
	if long, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return tooLarge(long.Limit)
	}
	e := &api.Error{Code: api.Internal, Message: secret.Mask(err.Error())}
	for _, c := range errorCodes {
		if c.matches(err) {
			e.Code = c.code
			return e
		}
	}
	if coded, ok := errors.AsType[*api.Error](err); ok {
		e.Code, e.Position = coded.Code, coded.Position
	} else if faults, ok := errors.AsType[yamlfile.Faults](err); ok && len(faults) > 0 {
		e.Code, e.Position = api.InvalidSource, &api.Position{File: faults[0].File, Line: faults[0].Line, Column: faults[0].Column}
	} else if op.audited() {
		e.Code = api.Refused
	}
	return e
}

func tooLarge(limit int64) *api.Error {
	return api.Errorf(api.TooLarge, "the body of this request is longer than its limit of %d MiB", limit>>20)
}

// codes returns the codes of all errors that an operation can have.
func (op *operation) codes() []api.Code {
	all := append([]api.Code{api.CrossSite, api.TooLarge, api.Internal, api.Unavailable}, op.fails...)
	if op.role != token.Anyone {
		all = append(all, api.Unauthenticated, api.Forbidden)
	}
	if strings.Contains(op.route, "{") { // an empty segment gives another path
		all = append(all, api.NotFound, api.NoRoute)
	}
	if op.query != nil || op.body != nil {
		all = append(all, api.InvalidRequest)
	}
	if op.audited() {
		all = append(all, api.Refused)
	}
	slices.Sort(all)
	return slices.Compact(all)
}
