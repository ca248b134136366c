package audit

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/deltalake"
)

// A search reads this many files, or stored bytes, before it checks whether it has enough.
const (
	stepFiles = parallelRequests
	stepBytes = 1 << 20
)

// A Page has the newest matches of a query, the oldest first.
type Page struct {
	Entries []Entry
	Next    time.Time // the Until of the page with older matches; zero if there are none
}

// Search writes the entries of this process, and returns the last n matches that any process has written, and those
// with the same time. With an error, it returns what it could read.
func (l *Log) Search(ctx context.Context, q Query, n int) (Page, error) {
	unwritten := l.write(ctx) // the timer stays, so a failed write is repeated
	store, err := l.open(ctx)
	if err != nil {
		return Page{}, err
	}
	page, err := search(ctx, store, q, n)
	if errors.Is(err, deltalake.ErrNotFound) { // a merge has replaced a file since it was listed
		page, err = search(ctx, store, q, n)
	}
	return page, cmp.Or(err, unwritten)
}

func search(ctx context.Context, store deltalake.Store, q Query, n int) (page Page, _ error) {
	files, failure := list(ctx, store, q.Since, q.Until)
	slices.Reverse(files)
	f := filter{query: q, words: q.words(), seen: map[string]bool{}}
	// No entry is later than the name of its file.
	for len(files) > 0 && files[0].Path > pathAt(page.Next) {
		step := firstOf(files, stepFiles, stepBytes)
		texts, err := readFiles(ctx, store, step)
		if ctx.Err() != nil {
			return page, fmt.Errorf("the search got back only to %s, so ask for a shorter period: %w",
				dayOf(step[0].Path), ctx.Err())
		}
		failure, files = cmp.Or(failure, err), files[len(step):]
		for i, text := range texts {
			entries, err := f.matches(step[i].Path, text)
			page.Entries, failure = append(entries, page.Entries...), cmp.Or(failure, err)
		}
		page.keep(n)
	}
	return page, failure
}

// keep sorts the entries, and leaves those that are older than the last n to the next page.
func (p *Page) keep(n int) {
	slices.SortStableFunc(p.Entries, func(a, b Entry) int { return a.At.Compare(b.At) })
	if len(p.Entries) > n {
		p.Next = p.Entries[len(p.Entries)-n].At
		p.Entries = slices.DeleteFunc(p.Entries, func(e Entry) bool { return e.At.Before(p.Next) })
	}
}

// A filter finds the matches of a query, each once: an interrupted merge leaves a line in two files.
type filter struct {
	query Query
	words [][]byte
	seen  map[string]bool
}

func (f *filter) matches(path string, text []byte) (entries []Entry, failure error) {
	for line := range bytes.Lines(text) {
		lacks := func(word []byte) bool { return !bytes.Contains(bytes.ToLower(line), word) }
		if slices.ContainsFunc(f.words, lacks) || f.seen[string(line)] {
			continue
		}
		var e Entry
		if err := json.Unmarshal(line, &e); err != nil {
			failure = fmt.Errorf("a line of %s is damaged: %w", path, err)
		} else if f.query.Matches(e) {
			entries, f.seen[string(line)] = append(entries, e), true
		}
	}
	return entries, failure
}
