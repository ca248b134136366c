package connect

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"

	"github.com/google/uuid"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/sql"
	"github.com/weirstream/weir/sql/connect/wire"
)

// An operation is one execution of a plan. Its answer stays until the client releases it. Responses are numbered and
// made from the answer on demand, so a client that lost its connection continues without running the plan again.
type operation struct {
	id     string
	tags   []string
	ctx    context.Context // ends when it is interrupted or released
	cancel context.CancelCauseFunc
	done   chan struct{} // closed when answer and err are set
	answer answer
	err    error
}

// operations has those of a session that are not released.
type operations struct {
	mu   sync.Mutex
	byID map[string]*operation
}

// maxOperations bounds the results that a session keeps.
const maxOperations = 1000

var (
	errInterrupted = wire.Errorf(wire.SparkException, "OPERATION_CANCELED", "the operation was interrupted")
	errAbandoned   = wire.Errorf(wire.SparkException, "INVALID_HANDLE.OPERATION_ABANDONED",
		"the client was disconnected for %v: run the action again, unless it was a write that committed", abandonAfter)
	// The client answers this class by sending the plan again.
	errNoOperation = wire.Errorf(wire.SparkException, "INVALID_HANDLE.OPERATION_NOT_FOUND", "no such operation")
)

// start returns the operation of a request, and starts it unless the request is a repetition.
func (all *operations) start(s *session, m *wire.ExecutePlanRequest) (*operation, error) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if known := all.byID[m.OperationID]; known != nil {
		return known, nil
	}
	if len(all.byID) >= maxOperations {
		return nil, fmt.Errorf("the session has %d unread results: read its iterators to their end", maxOperations)
	}
	o := &operation{id: cmp.Or(m.OperationID, uuid.NewString()), tags: m.Tags, done: make(chan struct{})}
	o.ctx, o.cancel = context.WithCancelCause(s.ctx)
	all.byID[o.id] = o
	go func() {
		defer close(o.done)
		o.err = sql.Unbroken(func() (err error) {
			o.answer, err = s.execute(o.ctx, m.Plan)
			return err
		})
		if o.answer.result != nil {
			context.AfterFunc(o.ctx, o.answer.result.Close)
		}
	}()
	return o, nil
}

func (all *operations) find(id string) *operation {
	all.mu.Lock()
	defer all.mu.Unlock()
	return all.byID[id]
}

func (all *operations) release(id string) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if o := all.byID[id]; o != nil {
		o.cancel(errInterrupted)
		delete(all.byID, id)
	}
}

// abandon keeps the ids, so that a client that returns gets an error and does not repeat a write.
func (all *operations) abandon() {
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, o := range all.byID {
		o.cancel(errAbandoned)
	}
}

// interrupt cancels the running operations that a request selects, and returns their ids.
func (all *operations) interrupt(m *wire.InterruptRequest) (ids []string) {
	all.mu.Lock()
	defer all.mu.Unlock()
	for id, o := range all.byID {
		select {
		case <-o.done:
		default:
			if m.InterruptType == wire.InterruptAll || id == m.OperationID || slices.Contains(o.tags, m.OperationTag) {
				o.cancel(errInterrupted)
				ids = append(ids, id)
			}
		}
	}
	return ids
}

// respond passes all responses of an operation to send, and the same ones each time.
func (o *operation) respond(ctx context.Context, send func(wire.ExecutePlanResponse) error) (err error) {
	select {
	case <-o.done:
	case <-ctx.Done():
		return ctx.Err()
	}
	switch a := o.answer; {
	case o.err != nil:
		err = o.err
	case a.result != nil:
		err = sendRows(a.result.Schema, a.result.Batches(ctx), send)
	case a.batch != nil:
		err = sendRows(a.batch.Schema, deltalake.Batches(a.batch), send)
	case a.response != nil:
		err = send(*a.response)
	}
	if err != nil {
		return cmp.Or(context.Cause(o.ctx), err)
	}
	return send(wire.ExecutePlanResponse{ResultComplete: &wire.Empty{}})
}

// follow sends the responses of an operation, except for the first ones, which the client has received.
func (c *call) follow(s *session, o *operation, received int) error {
	n := 0
	return o.respond(c.Context(), func(m wire.ExecutePlanResponse) error {
		n++
		if n <= received {
			return nil
		}
		m.SessionID, m.ServerSideSessionID, m.OperationID, m.ResponseID = s.key.id, s.serverID, o.id, strconv.Itoa(n)
		return c.SendMsg(&m)
	})
}

func (c *call) execute(m *wire.ExecutePlanRequest) error {
	s, err := c.session(m.SessionID, m.ClientObservedServerSideSessionID)
	if err != nil {
		return err
	}
	if err := s.checkZone(); err != nil {
		return err
	}
	s.lifetimes.report(m.Tags)
	o, err := s.operations.start(s, m)
	if err != nil {
		return err
	}
	reattachable := func(o *wire.RequestOption) bool { return o.ReattachOptions != nil && o.ReattachOptions.Reattachable }
	if !slices.ContainsFunc(m.RequestOptions, reattachable) {
		defer s.operations.release(o.id)
	}
	return c.follow(s, o, 0)
}

func (c *call) reattach(m *wire.ReattachExecuteRequest) error {
	s, err := c.session(m.SessionID, m.ClientObservedServerSideSessionID)
	if err != nil {
		return err
	}
	o := s.operations.find(m.OperationID)
	if o == nil {
		return errNoOperation
	}
	received, err := strconv.Atoi(cmp.Or(m.LastResponseID, "0"))
	if err != nil {
		return wire.Errorf(wire.SparkException, "INVALID_CURSOR.POSITION_NOT_FOUND", "no response %q", m.LastResponseID)
	}
	return c.follow(s, o, received)
}

// release opens no session, because the client sends it in the background, even after ReleaseSession.
func (c *call) release(m *wire.ReleaseExecuteRequest) error {
	if s := c.server.sessions.find(c.key(m.SessionID)); s != nil && m.ReleaseAll != nil {
		s.operations.release(m.OperationID)
	}
	return c.SendMsg(&wire.ReleaseExecuteResponse{SessionID: m.SessionID, OperationID: m.OperationID})
}

func (c *call) interrupt(m *wire.InterruptRequest) error {
	s, err := c.session(m.SessionID, m.ClientObservedServerSideSessionID)
	if err != nil {
		return err
	}
	ids := s.operations.interrupt(m)
	return c.SendMsg(&wire.InterruptResponse{SessionID: s.key.id, ServerSideSessionID: s.serverID, InterruptedIDs: ids})
}
