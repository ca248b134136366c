// Package txn decides what becomes of transactions, as Kafka's coordinator does at
// transaction.version 2. It does no I/O: a State is changed by requests, its owner
// keeps it and writes the markers.
//
// A transaction ends in two steps. End, Fence and Expire choose the outcome; once the
// State with it is durable the markers are written, by this process or the next, and
// then Finish closes it. So a kill in between never leaves half of a transaction.
//
// Concurrency: a State belongs to whoever holds its transactional id's lock.
//
// Durability: none on its own.
package txn

import (
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
)

// A Phase is named as DescribeTransactions shows it.
type Phase string

// The phases of a transactional id.
const (
	Empty          Phase = "Empty"
	Ongoing        Phase = "Ongoing"
	PrepareCommit  Phase = "PrepareCommit"
	PrepareAbort   Phase = "PrepareAbort"
	CompleteCommit Phase = "CompleteCommit"
	CompleteAbort  Phase = "CompleteAbort"
)

// None is the epoch of no producer, and the id of none.
const None = -1

// lastEpoch is the last one that a producer works with; the next belongs to markers.
const lastEpoch = math.MaxInt16 - 1

// A Partition is part of a transaction.
type Partition struct {
	Topic     string `json:"t"`
	Partition int32  `json:"p"`
}

// An Offset is what a group will have read once the transaction is committed.
type Offset struct {
	Group string `json:"g"`
	Partition
	Offset      int64   `json:"o"`
	LeaderEpoch int32   `json:"e"`
	Metadata    *string `json:"m,omitempty"`
}

// A Producer is an id and its epoch.
type Producer struct {
	ID    int64 `json:"id"`
	Epoch int16 `json:"epoch"`
}

// A State is all that the coordinator knows of a transactional id.
type State struct {
	Producer Producer `json:"producer"`
	Last     Producer `json:"last"`   // before the latest change of Producer, if a request may be repeated
	Raised   bool     `json:"raised"` // ending the latest transaction changed Producer
	Phase    Phase    `json:"phase"`
	Timeout  int32    `json:"timeout"` // milliseconds
	Started  int64    `json:"started"` // when the open transaction began, in milliseconds
	Used     int64    `json:"used"`

	Marker     Producer    `json:"marker"` // who the markers of an ending transaction speak for
	Partitions []Partition `json:"partitions,omitempty"`
	Groups     []string    `json:"groups,omitempty"`
	Offsets    []Offset    `json:"offsets,omitempty"`
}

// New is the state of an id that was never used.
func New() State {
	none := Producer{None, None}
	return State{Producer: none, Last: none, Marker: none, Phase: Empty}
}

// NewID allocates a producer id.
type NewID func() (int64, error)

// raise makes the next epoch the current one, under a new id when they are used up.
func (s *State) raise(newID NewID) error {
	last := s.Producer
	if s.Producer.ID == None || s.Producer.Epoch >= lastEpoch {
		id, err := newID()
		if err != nil {
			return err
		}
		s.Producer = Producer{id, 0}
	} else {
		s.Producer.Epoch++
	}
	s.Last = last
	return nil
}

// Init is InitProducerID when no transaction is open. expected is the producer that
// the client believes to be, or none.
func (s *State) Init(expected Producer, timeout int32, now int64, newID NewID) error {
	switch {
	case expected.ID == None, s.Producer.ID == None, expected == s.Producer:
	case expected == s.Last && !s.Raised:
		s.Timeout, s.Used = timeout, now
		return nil // asked again: the answer was lost
	default:
		return kerr.ProducerFenced
	}
	if err := s.raise(newID); err != nil {
		return err
	}
	s.Phase, s.Raised, s.Timeout, s.Used = Empty, false, timeout, now
	return nil
}

// Owner checks that a request comes from the current producer.
func (s *State) Owner(p Producer) error {
	switch {
	case p.ID != s.Producer.ID:
		return kerr.InvalidProducerIDMapping
	case p.Epoch != s.Producer.Epoch:
		return kerr.ProducerFenced
	}
	return nil
}

// Add makes partitions part of the transaction, which it begins if none is open. It
// reports whether that changed anything.
func (s *State) Add(now int64, parts ...Partition) bool {
	changed := s.begin(now)
	for _, p := range parts {
		if !slices.Contains(s.Partitions, p) {
			s.Partitions, changed = append(s.Partitions, p), true
		}
	}
	return changed
}

// Has reports whether a partition is part of the open transaction.
func (s *State) Has(p Partition) bool {
	return s.Phase == Ongoing && slices.Contains(s.Partitions, p)
}

// AddGroup announces offsets of a group.
func (s *State) AddGroup(now int64, group string) {
	s.begin(now)
	if !slices.Contains(s.Groups, group) {
		s.Groups = append(s.Groups, group)
	}
}

// Stage keeps offsets until the transaction ends.
func (s *State) Stage(offsets ...Offset) {
	s.Offsets = slices.Clone(s.Offsets) // an owner may go back to the State before
	for _, o := range offsets {
		at := slices.IndexFunc(s.Offsets, func(old Offset) bool { return old.Group == o.Group && old.Partition == o.Partition })
		if at < 0 {
			s.Offsets = append(s.Offsets, o)
		} else {
			s.Offsets[at] = o
		}
	}
}

func (s *State) begin(now int64) bool {
	if s.Phase == Ongoing {
		return false
	}
	s.Phase, s.Started, s.Used = Ongoing, now, now
	return true
}

// End is EndTxn. raises tells that the client goes on with the next epoch (version 5
// and later). Ending tells afterwards whether markers must be written; if not, the
// outcome was decided before.
func (s *State) End(p Producer, commit, raises bool, now int64, newID NewID) error {
	repeat := raises && s.Raised && p == s.Last && s.Phase != Ongoing
	if !repeat {
		if err := s.Owner(p); err != nil {
			return err
		}
	}
	decided := s.Phase == CompleteCommit && commit || s.Phase == CompleteAbort && !commit
	switch {
	case s.Phase == Ongoing:
	case repeat || !raises:
		if !decided {
			return kerr.InvalidTxnState
		}
		return nil
	case commit:
		return kerr.InvalidTxnState // nothing was written in this epoch
	}
	s.Marker = s.Producer
	if raises {
		s.Marker.Epoch++
		if err := s.raise(newID); err != nil {
			return err
		}
	}
	s.Raised = raises
	s.decide(commit, now)
	return nil
}

// Fence aborts the open transaction in the name of a successor or of the time-out, and
// shuts its producer out.
func (s *State) Fence(now int64) {
	last := s.Producer
	s.Producer.Epoch++ // there is always one left for this
	s.Marker, s.Last, s.Raised = s.Producer, last, true
	s.decide(false, now)
}

func (s *State) decide(commit bool, now int64) {
	s.Phase, s.Used = PrepareAbort, now
	if commit {
		s.Phase = PrepareCommit
	}
}

// Ending reports whether the outcome is decided and markers may be missing.
func (s *State) Ending() (commit, ending bool) {
	return s.Phase == PrepareCommit, s.Phase == PrepareCommit || s.Phase == PrepareAbort
}

// Finish closes a transaction whose markers are written, and returns the offsets that
// it committed.
func (s *State) Finish() []Offset {
	var offsets []Offset
	if s.Phase == PrepareCommit {
		s.Phase, offsets = CompleteCommit, s.Offsets
	} else {
		s.Phase = CompleteAbort
	}
	s.Partitions, s.Groups, s.Offsets, s.Started = nil, nil, nil, 0
	return offsets
}

// Expired reports whether the open transaction took too long.
func (s *State) Expired(now int64) bool {
	return s.Phase == Ongoing && now-s.Started > int64(s.Timeout)
}
