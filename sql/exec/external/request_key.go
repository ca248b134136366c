package external

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"strings"
	"sync"

	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/exec/operator"
)

// This file gives each request that may write an Idempotency-Key.
//
// Invariant: two requests share a key only if they are the same request for the same record. The key is a digest of the
// step, the record's position and the row, so a record that is read again after a restart gets the same key. One record
// can yield several equal rows, so those are numbered. A row without a position, such as a window's result, gets a
// random key.
//
// The key is made before the row waits for its call, and is checkpointed with it. It travels at the end of the split
// of the row's origin, because the format of waiting rows has no other place for it.

const keyMark = "\x00key "

// rememberedRows bounds the counts of equal rows. The rows of one record follow each other closely.
const rememberedRows = 1 << 14

// requestKeys makes the keys of one step. Its subtasks share it.
type requestKeys struct {
	step string // with its pipeline

	mu            sync.Mutex
	recent, older map[equalRows]int
}

// equalRows identifies the rows that one reading of a record has yielded. A later reading has another origin in memory,
// and so counts from the start.
type equalRows struct {
	from   *record.Origin
	digest [sha256.Size]byte
}

// attach returns the row with its key.
func (k *requestKeys) attach(r Row) Row {
	from, key := record.Origin{}, rand.Text()
	if r.From != nil {
		from = *r.From
	}
	// A replayed dead letter is a new try, for which the server must not return the stored failure.
	if r.From != nil && from.Offset >= 0 && !from.Replayed {
		text := fmt.Appendf(nil, "%q %q %q %d %d %s", k.step, from.Source, from.Split, from.Offset, r.Change,
			operator.RowText(r))
		digest := sha256.Sum256(fmt.Append(text, " ", k.count(equalRows{r.From, sha256.Sum256(text)})))
		key = hex.EncodeToString(digest[:16])
	}
	from.Split += keyMark + key
	r.From = &from
	return r
}

func (k *requestKeys) count(rows equalRows) int {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.recent == nil || len(k.recent) >= rememberedRows {
		k.recent, k.older = map[equalRows]int{}, k.recent
	}
	k.recent[rows] = max(k.recent[rows], k.older[rows]) + 1
	return k.recent[rows]
}

// detachKey undoes attach. The key is empty for a row that has none.
func detachKey(r Row) (_ Row, key string) {
	if r.From == nil {
		return r, ""
	}
	if r.From.Split, key, _ = strings.CutLast(r.From.Split, keyMark); r.From.Source == "" {
		r.From = nil
	}
	return r, key
}

// keyInContext marks the key of the row that a call is for.
type keyInContext struct{}

// keyOf returns the key for a call. A row that was checkpointed without one gets a random key.
func keyOf(ctx context.Context) string {
	if key, ok := ctx.Value(keyInContext{}).(string); ok {
		return key
	}
	return rand.Text()
}
