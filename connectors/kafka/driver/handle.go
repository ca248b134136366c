package driver

import (
	"encoding/json"
	"fmt"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// A handle names a prepared transaction: what EndTxn needs, without the client
// that wrote it.
type handle struct {
	ID      string   `json:"id"` // transactional id
	PID     int64    `json:"pid"`
	Epoch   int16    `json:"epoch"` // of the producer
	Version protocol `json:"v"`     // of EndTxn
	Records int64    `json:"records"`
	Marked  bool     `json:"marked,omitempty"` // a commit marker is part of the transaction

	// Where the records are, should the transaction be aborted before its commit. Handles
	// of before have none.
	Topic topicID    `json:"topic,omitzero"`
	At    [][4]int64 `json:"at,omitempty"` // stretches
}

// places returns the stretches that hold records.
func places(at []stretch) (out [][4]int64) {
	for i, s := range at {
		if s.Records > 0 {
			out = append(out, [4]int64{int64(i), s.First, s.Last, s.Records})
		}
	}
	return out
}

// stretches is At in words.
func (h handle) stretches() (out []stretch) {
	for _, s := range h.At {
		out = append(out, stretch{s[0], s[1], s[2], s[3]})
	}
	return out
}

func (h handle) String() string {
	return fmt.Sprintf("%s (producer %d, producer epoch %d)", h.ID, h.PID, h.Epoch)
}

func (h handle) encode() []byte {
	b, _ := json.Marshal(h) // of plain fields: cannot fail
	return b
}

func parseHandle(b []byte) (handle, error) {
	var h handle
	if err := json.Unmarshal(b, &h); err != nil || h.ID == "" {
		return h, fmt.Errorf("kafka sink: a prepared transaction's handle is damaged: %q: %w", b, spi.ErrStop)
	}
	if h.Version != kafka3 && h.Version != kafka4 {
		return h, fmt.Errorf("kafka sink: prepared transaction %v was made for EndTxn version %d, which this worker does not send: restore with the version of Weir that wrote it: %w", h, h.Version, spi.ErrStop)
	}
	return h, nil
}

// writerState is what a writer keeps in the checkpoint: which transactional ids
// may be in use.
type writerState struct {
	Prefix string `json:"prefix"`
	IDs    int    `json:"ids"`             // how many of this subtask, from First on
	First  int    `json:"first,omitempty"` // as firstID says; 0 in states of older versions
}

// idsPerAttempt is how many numbers of transactional ids an attempt has for itself.
const idsPerAttempt = 100_000

// firstID returns the number of the attempt's first id. No two attempts share one: a task
// manager that was asleep while its job went on elsewhere would fence its successor.
func firstID(a dataflow.Attempt) int { return int(a) * idsPerAttempt }

func transactionalID(prefix string, subtask, k int) string {
	return fmt.Sprintf("%s-%d-%d", prefix, subtask, k)
}
