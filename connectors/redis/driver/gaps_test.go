package driver

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/connectors/internal/batchtest"
	"github.com/weirstream/weir/connectors/redis"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// A model is a stream that is added to and trimmed.
type model struct {
	left  []entry
	added int64
	old   bool // the server does not count
}

func (m *model) change(rnd *rand.Rand) {
	for range rnd.IntN(6) {
		m.added++
		m.left = append(m.left, entry{id: entryID{ms: uint64(m.added) * 10}})
	}
	if rnd.IntN(4) == 0 {
		m.left = m.left[rnd.IntN(len(m.left)+1):]
	}
}

func (m *model) info() streamInfo {
	info := streamInfo{exists: true, length: int64(len(m.left)), added: m.added, last: entryID{ms: uint64(m.added) * 10}}
	if len(m.left) > 0 {
		info.first = m.left[0].id
	}
	if m.old {
		info.added = unknown
	}
	return info
}

// Whenever a stream is trimmed, also between XREAD and XINFO, the entries that were read and those reported as lost add
// up to all. A server that does not count still gets a warning.
func TestGapFinder(t *testing.T) {
	for seed := range testenv.Seeds(300) {
		rnd := rand.New(rand.NewPCG(seed, 1))
		m := &model{left: []entry{{id: entryID{ms: 10}}}, added: 1, old: seed%3 == 0}
		g := gapFinder{passed: unknown}
		g.begin(m.info(), false)
		g.advance(m.left, m.info())
		read := int64(1)
		for round := 0; round < 10 || len(m.left) > 0 && g.at != m.info().last || round == 10; round++ {
			if round < 10 {
				m.change(rnd)
			}
			next := slices.DeleteFunc(slices.Clone(m.left), func(e entry) bool { return !g.at.before(e.id) })
			next = next[:min(len(next), 1+rnd.IntN(6))]
			if round < 10 && rnd.IntN(2) == 0 {
				m.change(rnd)
			}
			if note := g.advance(next, m.info()); note != "" {
				t.Fatalf("seed %d: %s", seed, note)
			}
			read += int64(len(next))
		}
		if lost := m.added - read; m.old && lost > 0 && !g.possible || !m.old && (g.lost != lost || g.possible) {
			t.Fatalf("seed %d: %d entries are lost, and the finder has %+v", seed, lost, g)
		}
	}
}

// Losses are added up between reports, and a stream that is gone is reported once.
func TestGapReports(t *testing.T) {
	g := gapFinder{stream: "s", lost: 3}
	if note := g.report(0); !strings.HasPrefix(note, "3 entries") {
		t.Error(note)
	}
	g.lost, g.at = 4, entryID{ms: 5}
	if early, late := g.report(reportEvery-1), g.report(reportEvery); early != "" || !strings.HasPrefix(late, "4 entries") {
		t.Errorf("got %q and %q", early, late)
	}
	if first, second := g.advance(nil, streamInfo{}), g.advance(nil, streamInfo{}); !strings.Contains(first, "is gone") || second != "" {
		t.Errorf("got %q and %q", first, second)
	}
}

// Entries that are trimmed while a running reader has no room are reported with their number.
func TestTrimmedWhileRunning(t *testing.T) {
	url := server(t)
	d := &batchtest.Desk{T: t}
	ask(t, url, "XADD", "clicks", "*", "n", strings.Repeat("x", 5<<20))
	ask(t, url, "XADD", "clicks", "*", "n", "waits for room")
	r, err := d.Open(Source{}, redis.Stream(url, "clicks", stream.Raw(), redis.Field("n")), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	testenv.Eventually(t, "the first entry", func() bool { return r.Lag() > 0 })
	for i := range 20 {
		ask(t, url, "XADD", "clicks", "MAXLEN", "3", "*", "n", fmt.Sprint(i))
	}
	if rows, _ := d.Take(r, 5); !slices.Equal(rows[2:], []string{"17", "18", "19"}) {
		t.Errorf("got %.20q", rows)
	}
	if note := r.(spi.Awaiting).Awaits(); !strings.HasPrefix(note, "17 entries of the stream clicks are lost") {
		t.Error(note)
	}
}

// An entry is passed on unchanged or is a bad record that still has its bytes.
func TestEntriesThatAreNoRecords(t *testing.T) {
	url := server(t)
	ask(t, url, "XADD", "menu", "*", "dish", "cr\xeape", "price", "4")
	ask(t, url, "XADD", "menu", "*", "dish", "soup", "dish", "salad")
	ask(t, url, "XADD", "menu", "*", "dish", "tea", "\xff", "1")
	ask(t, url, "XADD", "menu", "*", "price", "2")
	for field, want := range map[string]string{
		"":     `["{\"price\":\"2\"}"] [{"dish":"cr\xeape","price":"4"} {"dish":"soup","dish":"salad"} {"dish":"tea","\xff":"1"}]`,
		"dish": `["cr\xeape" "tea"] [{"dish":"soup","dish":"salad"} {"price":"2"}]`,
	} {
		options := []redis.Option{redis.BadRecords(spi.BadRoute)}
		if field != "" {
			options = append(options, redis.Field(field))
		}
		d := &batchtest.Desk{T: t}
		r, err := d.Open(Source{}, redis.Stream(url, "menu", stream.Raw(), options...), nil)
		if err != nil {
			t.Fatal(err)
		}
		rows, bad := d.Take(r, 4)
		r.Close()
		var letters []string
		for _, b := range bad {
			letters = append(letters, string(b.Value))
		}
		if got := fmt.Sprintf("%q %s", rows, letters); got != want {
			t.Errorf("field %q:\ngot  %s\nwant %s", field, got, want)
		}
	}
}

// A reply of another form is an error, not an empty read.
func TestStrangeReplies(t *testing.T) {
	of := func(entry ...any) any { return []any{[]any{"s", []any{entry}}} }
	for _, reply := range []any{"OK", []any{}, []any{[]any{"s"}}, of("1-1"), of("1", []any{"a", "b"}), of("1-1", nil), of("1-1", []any{"a"}), of("1-1", []any{"a", int64(1)})} {
		c := &command{reply: reply}
		_, read := parseEntries(c)
		if _, info := parseInfo(c); !errors.Is(read, errReply) || !errors.Is(info, errReply) {
			t.Errorf("%v: got %v and %v", reply, read, info)
		}
	}
}
