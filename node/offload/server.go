package offload

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/secret"
)

const (
	probeTimeout = 5 * time.Second // for a look at the lake
	chunkBytes   = 32 << 10        // of output in one message, which is the most that io.Copy writes at a time
)

// A Server runs the queries that the leader sends to a task manager. All exported fields are required.
type Server struct {
	Commands map[Program]Command
	Secrets  *secret.Store
	OpenLake func(ctx context.Context, location string) (deltalake.Store, error)
	Up       control.Link

	queries sync.Map // of *query, by the id of its first message
}

type query struct {
	cancel func()
	output *io.PipeReader

	// These are set before the output ends.
	exit Exit
	err  error
}

// Handle takes a message of the leader, and answers it in the background. Calls must be in the order of the messages.
func (s *Server) Handle(m control.Query) {
	found, known := s.queries.Load(m.Of)
	switch {
	case m.Start != nil:
		s.start(m)
	case m.Cancel && known:
		found.(*query).cancel()
	case known:
		go s.fetch(m, found.(*query))
	case !m.Cancel:
		s.Up.Send(control.Diagnosis{To: m.To, ID: m.ID, Error: "it has canceled the query"})
	}
}

// CancelAll cancels the queries, whose leader is gone.
func (s *Server) CancelAll() {
	for _, q := range s.queries.Range {
		q.(*query).cancel()
	}
}

// start answers at once whether the query runs.
func (s *Server) start(m control.Query) {
	ctx, cancel := context.WithCancel(context.Background())
	output, stdout := io.Pipe()
	q := &query{cancel: cancel, output: output}
	s.queries.Store(m.Of, q)
	// The leader may never fetch the rest of a canceled query.
	context.AfterFunc(ctx, func() {
		clock.Wall().AfterFunc(2*grace, func() {
			output.Close()
			s.queries.Delete(m.Of)
		})
	})
	go func() {
		defer stdout.Close()
		answer := control.Diagnosis{To: m.To, ID: m.ID}
		run, err := s.admit(ctx, m.Start)
		if err != nil {
			cancel()
			answer.Error = s.Secrets.Hide(err.Error())
		}
		s.Up.Send(answer)
		if err == nil {
			q.exit, q.err = run(ctx, stdout)
		}
	}()
}

// admit returns the function that runs a call, or why this node cannot.
func (s *Server) admit(ctx context.Context, text []byte) (func(context.Context, io.Writer) (Exit, error), error) {
	c := Call{Request: new(json.RawMessage)}
	if err := json.Unmarshal(text, &c); err != nil {
		return nil, err
	}
	command := s.Commands[c.Program]
	if command == nil {
		return nil, fmt.Errorf("it has no program for a %s", c.Program)
	}
	run, location, err := c.prepare(command, s.Secrets)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	lake, err := s.OpenLake(ctx, location)
	if err == nil {
		_, err = lake.Stat(ctx, cmp.Or(c.Marker, "_weir_probe"))
	}
	// A bucket is the same for all who can reach it, so any answer will do.
	if err != nil && (c.Marker != "" || !errors.Is(err, deltalake.ErrNotFound)) {
		return nil, fmt.Errorf("it does not see the leader's lake: %w", err)
	}
	return run, nil
}

// fetch answers with the next output, or with the exit after the last.
func (s *Server) fetch(m control.Query, q *query) {
	answer, chunk := control.Diagnosis{To: m.To, ID: m.ID}, make([]byte, chunkBytes)
	n, err := q.output.Read(chunk)
	if err == io.EOF {
		err, q.exit.Stderr = q.err, s.Secrets.Hide(q.exit.Stderr)
		answer.Exit, _ = json.Marshal(q.exit) // it cannot fail
	}
	answer.Output = chunk[:n]
	if err != nil {
		answer.Error = s.Secrets.Hide(err.Error())
	}
	s.Up.Send(answer)
}
