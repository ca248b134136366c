package erasure

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/model"
)

const (
	// Placeholder replaces a text that named an erased person.
	Placeholder = "[erased]"
	// StatementsDir is the folder of a lake that has its query history.
	StatementsDir = "_statements/"

	purgedPath = StatementsDir + "purged"
)

// PurgeStatements replaces the statements and errors in a lake's query history that mention some people, and counts
// them. A live session writes its file again from memory, so it must call StatementsPurged after each write.
func PurgeStatements(ctx context.Context, lake deltalake.Store, m Matcher, now time.Time) (count int64, _ error) {
	if err := lake.Put(ctx, purgedPath, []byte(now.Format(time.RFC3339Nano))); err != nil {
		return 0, err
	}
	for info, err := range lake.List(ctx, StatementsDir, "") {
		if err != nil {
			return count, err
		}
		if !strings.HasSuffix(info.Path, ".jsonl") {
			continue
		}
		n, err := rewriteLines(ctx, lake, info.Path, m.purgeStatement)
		if count += n; err != nil {
			return count, err
		}
	}
	return count, nil
}

func (m Matcher) purgeStatement(line []byte) []byte {
	var fields map[string]json.RawMessage
	if json.Unmarshal(line, &fields) != nil && m.Mentions(line) {
		return nil
	}
	for _, name := range []string{"statement", "error"} {
		var text string
		if json.Unmarshal(fields[name], &text) == nil && m.Mentions([]byte(text)) {
			fields[name] = []byte(`"` + Placeholder + `"`)
			line, _ = json.Marshal(fields) // they were just decoded
			line = append(line, '\n')
		}
	}
	return line
}

// rewriteLines replaces each line of a file by what edit returns, and counts those that differ.
func rewriteLines(
	ctx context.Context, store deltalake.Store, path string, edit func([]byte) []byte,
) (count int64, _ error) {
	text, err := store.Get(ctx, path)
	if err != nil && !errors.Is(err, deltalake.ErrNotFound) {
		return 0, err
	}
	var kept []byte
	for line := range bytes.Lines(text) {
		edited := edit(line)
		if kept = append(kept, edited...); !bytes.Equal(line, edited) {
			count++
		}
	}
	if count == 0 {
		return 0, nil
	}
	return count, store.Put(ctx, path, kept)
}

// StatementsPurged returns the time of the last PurgeStatements, or the zero time.
func StatementsPurged(ctx context.Context, lake deltalake.Store) (time.Time, error) {
	text, err := lake.Get(ctx, purgedPath)
	if errors.Is(err, deltalake.ErrNotFound) {
		return time.Time{}, nil
	}
	if err != nil {
		return time.Time{}, err
	}
	return time.Parse(time.RFC3339Nano, string(text))
}

// Since returns the matcher of all erasures that had not finished at a time. It serves only for Mentions.
func (l *Ledger) Since(t time.Time) (m Matcher) {
	for _, r := range l.Records {
		if r.Finished.IsZero() || r.Finished.After(t) {
			m.add(l.secret, r, r.anyColumn(), nil)
		}
	}
	return m
}

// People is like Since, for one erasure.
func (l *Ledger) People(r *Record) Matcher { return l.Matcher(r, r.anyColumn()) }

// anyColumn gives all identities one nameless column, so that each word of a text is hashed once.
func (r *Record) anyColumn() (columns []model.IdentityColumn) {
	for identity := range r.Keys {
		columns = append(columns, model.IdentityColumn{Identity: identity})
	}
	return columns
}
