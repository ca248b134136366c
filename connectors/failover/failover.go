// Package failover puts several sinks behind one operator. Each sink takes the rows while those before it are down or
// reject them, and the last one may be a dead-letter output. The same mechanism with one sink is the agent's disk buffer.
//
// Subtasks stage their rows in the outbox. When a checkpoint is complete, one committer offers its rows to the sinks in
// order, and records which sink has which rows before any of them become visible.
//
// Concurrency: a writer belongs to its subtask and a committer to one goroutine. Durability: that of the lake, or of the
// agent's disk. The stored objects are described in docs/internals/format/outbox.md.
package failover

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/retry"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// KindPrefix begins the connector kind of a failover sink.
const KindPrefix = dataflow.FailoverKindPrefix

// Row is the type of the rows that a failover sink takes.
type Row = record.Row

// A Target is one of the sinks of a failover sink.
type Target struct {
	stream.Sink
	Name string // for messages
}

// Retry says how often a failed call is repeated, and over what time. Each pause is twice as long as the one before.
type Retry struct {
	Times  int
	Within time.Duration
}

// Pause returns how long to wait before retry n, counted from 1.
func (r Retry) Pause(n int) time.Duration {
	return retry.Spread(r.Times, r.Within).Pause(n)
}

// DeadLetters is the output for the rows that a sink does not take.
type DeadLetters struct {
	Sink stream.Sink
	// Convert returns a dead letter for each row. There is a reason for each row, or one for all.
	Convert func(rows []Row, reasons []error) []Row
	// Failover are the sinks that take the dead letters while those before them do not.
	Failover []Target
}

// A Config describes a sink and what happens when it does not take rows.
type Config struct {
	Targets    []Target       // one or more, the preferred one first
	Retry      Retry          // of each target, before the next one takes over
	Connectors *spec.Registry // has the drivers and the abilities of the targets

	// Continues lets several targets restore a checkpoint that the first one took alone.
	Continues bool

	// With several targets, DeadLetters and Dropped get only the rows that the last one rejects, and there is no buffer.

	DeadLetters *DeadLetters           // may be nil
	Buffer      int64                  // the size of the disk buffer in bytes; 0 means none
	Dropped     func(n int, why error) // if set, staged rows that can never be written are reported here and dropped
}

// defaultQuota is about how many bytes of rows may wait until a sink has them.
const defaultQuota = 1 << 30

// Declare returns the sink for the operator of the given name. That is the first target itself if the configuration
// needs no failover sink.
func Declare(operator string, c Config) stream.Sink {
	first := c.Targets[0]
	s := &chain{sinks: slices.Clone(c.Targets), connectors: c.Connectors, patience: c.Retry, most: defaultQuota}
	if c.DeadLetters != nil {
		s.turned = c.DeadLetters.Convert
		s.sinks = append(s.sinks, Target{Name: "the errors", Sink: c.DeadLetters.Sink})
		s.sinks = append(s.sinks, c.DeadLetters.Failover...)
	} else if len(c.Targets) == 1 || c.Dropped != nil {
		s.sinks = append(s.sinks, Target{Name: "the errors"})
	}
	if len(c.Targets) > 1 {
		s.failovers, s.dropped = len(c.Targets)-1, c.Dropped
		to := s.declared(operator)
		if c.Continues {
			s.continues, to.Options["continues"] = true, first.Kind
		}
		return to
	}
	buffered := c.Buffer > 0 && s.spec(0).Remote
	switch {
	case c.DeadLetters != nil && c.Retry.Times > 0:
	case c.DeadLetters != nil && !buffered && s.spec(0).Rejects != spec.RejectsNothing:
		s.alone = true
		if n, err := spi.ParseSize(first.Options["quota"]); err == nil { // Check reports a wrong size
			s.most = n
		}
	case buffered:
		s.alone, s.patience, s.most, s.dropped = true, Retry{}, c.Buffer, c.Dropped
		to := s.declared(operator)
		to.Driver = &buffer{s}
		return to
	default:
		return first.Sink
	}
	to := s.declared(operator)
	if s.spec(0).Rejects != spec.RejectsNothing { // the chooser adopts its batches, so its checkpoints may be restored
		to.Options["continues"] = first.Kind
	}
	return to
}

// A chain is the driver of a failover sink. Its writers are in staged.go, and its committer is in choose.go.
type chain struct {
	sinks      []Target // two or more, the preferred one first
	failovers  int      // how many targets follow the first; the sinks behind them are for errors
	connectors *spec.Registry
	patience   Retry                                // with each but the last, before the next takes over
	alone      bool                                 // the second gets only what the first can never write; its Kind may be ""
	turned     func(rows []Row, whys []error) []Row // makes the rows of the last sink; nil: it gets the rows as they are
	dropped    func(n int, why error)               // nil: a row that no sink can write stops the job
	most       int64                                // bytes of rows that may wait, about
	continues  bool                                 // see Config.Continues
}

// storedIn returns the chain that a job's stored graph describes. Earlier releases left out the failover of dead
// letters, and the dead letters of several targets. Such a job gets them with its next upgrade.
func (s *chain) storedIn(c dataflow.Connector) *chain {
	n := max(2, s.failovers+1) // the sinks that every release stored
	if s.turned == nil || len(s.sinks) == n || len(s.connector(n, c).Options) > 0 {
		return s
	}
	stored := *s
	stored.sinks = s.sinks[:n]
	if s.failovers > 0 {
		stored.turned = nil
	}
	return &stored
}

// ordinal names a sink, counted from 0, in options, operators and stored objects.
func ordinal(k int) string {
	if k < 3 {
		return [...]string{"first", "second", "third"}[k]
	}
	return strconv.Itoa(k+1) + "th"
}

// spec describes sink k. A sink without a kind has no abilities.
func (s *chain) spec(k int) *spec.Sink {
	return cmp.Or(s.connectors.SinkOfKind(s.sinks[k].Kind), new(spec.Sink))
}

// names returns the names of the first n sinks.
func (s *chain) names(n int) (all []string) {
	for _, t := range s.sinks[:n] {
		all = append(all, t.Name)
	}
	return all
}

// declared returns the declaration of the chain. It has the options of all sinks, because secrets are resolved there.
func (s *chain) declared(name string) stream.Sink {
	all := map[string]string{}
	var errs []error
	for k, to := range s.sinks {
		for option, value := range to.Options {
			all[ordinal(k)+"."+option] = value
		}
		errs = append(errs, to.Err)
	}
	return stream.Sink{Kind: KindPrefix + name, Options: all, Driver: s, Err: errors.Join(errs...)}
}

// connector takes the declaration of one sink out of that of the chain.
func (s *chain) connector(k int, c dataflow.Connector) dataflow.Connector {
	own := map[string]string{}
	for option, value := range c.Options {
		if name, ok := strings.CutPrefix(option, ordinal(k)+"."); ok {
			own[name] = value
		}
	}
	return dataflow.Connector{Kind: s.sinks[k].Kind, Options: own, Format: s.sinks[k].Format}
}

// Check implements spi.SinkDriver.
func (s *chain) Check(c dataflow.Connector, settings map[string]string) error {
	var errs []error
	for k, to := range s.storedIn(c).sinks {
		if to.Kind != "" {
			errs = append(errs, s.spec(k).Driver.Check(s.connector(k, c), settings))
		}
	}
	return errors.Join(errs...)
}

// plain returns the message of an error without the prefix of the Delta library.
func plain(err error) string { return strings.ReplaceAll(err.Error(), "deltalake: ", "") }
