package journal

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/objstore"
)

// This file has the stored format of a journal entry, and the code that finds and reads the newest entry. An entry is
// an immutable object in the checkpoint store, named by its sequence number (docs/internals/format/journal.md):
//
//	journal/pipelines/orders/00000000000000000007
//	{"sha256": "...", "hmac": "...", "entry": {"version": 1, "key": "...", "writer": "...", "body": ...}}
//
// The checksum detects damage, and the HMAC proves that a cluster with a certain secret key wrote the entry. Both cover
// the exact bytes of "entry", which include the object's own key, so an entry cannot be moved or copied to another
// name.
//
// Each entry has the whole state, so only the newest one counts. If that is damaged or of a newer format, reading
// fails. It never falls back to an older entry, which could repeat output.

// version is the format that is written. Readers refuse newer ones.
const version = 1

// The folders of the journals, each with a folder per pipeline or cluster.
const (
	pipelinesFolder = "journal/pipelines/"
	clustersFolder  = "journal/clusters/"
)

// An entry is one object of a journal.
type entry struct {
	Version    int    `json:"version"`
	Key        string `json:"key"` // the object's key, so that a copy under another key is refused
	Cluster    string `json:"cluster"`
	Generation int    `json:"generation"` // 1 plus the number of takeovers
	Writer     string `json:"writer"`     // a random name that a leader picks for each claim
	Revision   uint64 `json:"revision"`
	At         int64  `json:"at_us"`
	// Takeovers and Claims are the sequence numbers of writers' first entries. Those are not trimmed, because each
	// occupies the number that the previous writer would use next.
	Takeovers []uint64        `json:"takeovers,omitempty"`
	Claims    []uint64        `json:"claims,omitempty"`
	Fences    string          `json:"fences,omitempty"` // in a fence, the writer that it stops
	Body      json.RawMessage `json:"body"`

	seq    uint64
	stored envelope // set if the entry was read from the store
	next   uint64   // set for the newest entry: the first free sequence number after it
	fence  *entry   // set for the newest entry: the first fence that names its writer, or nil
}

// An envelope is an entry as it is stored.
type envelope struct {
	Hash  string          `json:"sha256"`
	MAC   string          `json:"hmac"`
	Entry json.RawMessage `json:"entry"`
}

// A DamagedError names a journal entry that cannot be read.
type DamagedError struct {
	Key string
	Err error
}

func (e *DamagedError) Error() string {
	return fmt.Sprintf("journal entry %s in the checkpoint store is damaged: %v: restore it, or delete it, which can repeat the output of one checkpoint if the Raft log is lost too", e.Key, e.Err)
}

func (e *DamagedError) Unwrap() error { return e.Err }

func keyOf(folder string, seq uint64) string { return fmt.Sprintf("%s%020d", folder, seq) }

// seqOf returns the number in the key of an entry, or 0 for any other object.
func seqOf(folder, key string) uint64 {
	seq, err := strconv.ParseUint(path.Base(key), 10, 64)
	if err != nil || key != keyOf(folder, seq) {
		return 0
	}
	return seq
}

func mac(key string, content []byte) string {
	h := hmac.New(sha256.New, []byte(key))
	h.Write(content)
	return hex.EncodeToString(h.Sum(nil))
}

// clusterOf returns the public name of the cluster that has a key.
func clusterOf(key string) string { return mac(key, []byte("cluster"))[:12] }

func (e *entry) encode(key string) ([]byte, error) {
	head := *e
	// The body may have megabytes, which package json would scan again. It is the last field, so it is spliced in.
	head.Body = nil
	content, err := json.Marshal(&head)
	if err != nil {
		return nil, err
	}
	content = slices.Concat(bytes.TrimSuffix(content, []byte("null}")), e.Body, []byte("}"))
	return fmt.Appendf(nil, `{"sha256":%q,"hmac":%q,"entry":%s}`, checkpoint.HashOf(content), mac(key, content), content), nil
}

// authentic reports whether an entry that was read was written by a cluster with this key.
func (e *entry) authentic(key string) bool {
	return key != "" && hmac.Equal([]byte(e.stored.MAC), []byte(mac(key, e.stored.Entry)))
}

func decode(folder string, seq uint64, b []byte) (*entry, error) {
	e, key := &entry{seq: seq}, keyOf(folder, seq)
	if err := json.Unmarshal(b, &e.stored); err != nil {
		return nil, &DamagedError{key, err}
	}
	if checkpoint.HashOf(e.stored.Entry) != e.stored.Hash {
		return nil, &DamagedError{key, errors.New("its checksum is wrong")}
	}
	err := json.Unmarshal(e.stored.Entry, e)
	switch {
	case e.Version > version: // checked first, because a newer format may not decode
		return nil, fmt.Errorf("journal entry %s has version %d, and this weir reads up to %d: use a newer weir", key, e.Version, version)
	case err != nil:
		return nil, &DamagedError{key, err}
	case e.Key != key:
		return nil, &DamagedError{key, fmt.Errorf("it was written as %s", e.Key)}
	}
	return e, nil
}

// decodeBody decodes the content of an entry.
func (e *entry) decodeBody(v any) error {
	if err := json.Unmarshal(e.Body, v); err != nil {
		return &DamagedError{e.Key, err}
	}
	return nil
}

// get reads an object, and repeats the read after a transient failure.
func (c *Cluster) get(ctx context.Context, key string) (b []byte, err error) {
	err = c.opts.Backoff.Do(ctx, func() (err error) {
		b, err = objstore.ReadAll(ctx, c.opts.Store, key)
		return err
	})
	return b, err
}

// listPage lists up to limit objects, and repeats the request after a transient failure.
func (c *Cluster) listPage(ctx context.Context, prefix, after string, limit int) (page []objstore.Info, err error) {
	err = c.opts.Backoff.Do(ctx, func() (err error) {
		page, err = c.opts.Store.List(ctx, prefix, after, limit)
		return err
	})
	return page, err
}

// list returns the keys of all objects below a prefix.
func (c *Cluster) list(ctx context.Context, prefix string) (keys []string, err error) {
	for after := ""; ; after = keys[len(keys)-1] {
		page, err := c.listPage(ctx, prefix, after, 0)
		if err != nil {
			return keys, err
		}
		for _, info := range page {
			keys = append(keys, info.Key)
		}
		if objstore.LastPage(page) {
			return keys, nil
		}
	}
}

func (c *Cluster) read(ctx context.Context, folder string, seq uint64) (*entry, error) {
	b, err := c.get(ctx, keyOf(folder, seq))
	if err != nil {
		return nil, err
	}
	return decode(folder, seq, b)
}

// readNewest returns the last entry of a journal that is not a fence, or nil if it has none.
func (c *Cluster) readNewest(ctx context.Context, folder string) (e *entry, err error) {
	for range maxRaces {
		var keys []string
		if keys, err = c.list(ctx, folder); err != nil {
			return nil, err
		}
		// A listed entry may have been trimmed since, in which case the journal is listed again.
		if e, err = c.readNewestAfter(ctx, folder, keys, 0); !errors.Is(err, objstore.ErrNotFound) {
			break
		}
	}
	return e, err
}

// readNewestAfter is readNewest for the listed keys whose sequence numbers are above after.
func (c *Cluster) readNewestAfter(ctx context.Context, folder string, keys []string, after uint64) (*entry, error) {
	var fences []*entry
	for _, key := range slices.Backward(keys) {
		seq := seqOf(folder, key)
		if seq <= after {
			continue
		}
		e, err := c.read(ctx, folder, seq)
		if err != nil {
			return nil, err
		}
		if e.Fences == "" {
			e.noteFences(fences)
			return e, nil
		}
		fences = slices.Insert(fences, 0, e)
	}
	return nil, nil
}
