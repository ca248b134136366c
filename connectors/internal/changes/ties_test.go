package changes

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/weirstream/weir/connectors/internal/batchtest"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

// loads is a table with the columns id and n, which answers the statements of a poll by n.
type loads struct {
	Server
	key  []int
	rows [][2]int
	at   []dataflow.SplitState
}

func (l *loads) Connect(context.Context) (Session, error)      { return l, nil }
func (*loads) Settle(context.Context, Session) (string, error) { return "", nil }
func (*loads) Lasting(error) bool                              { return true }
func (*loads) Quote(name string) string                        { return name }
func (*loads) Closed() bool                                    { return false }
func (*loads) Close()                                          {}

var comparison = regexp.MustCompile(`n (<=|>|=) '(\d+)'`)

func (l *loads) Query(_ context.Context, sql string, fields func([]Column), row func([][]byte) error) error {
	if fields != nil {
		fields([]Column{{Name: "id", Type: column.Of(column.KindLong)}, {Name: "n", Type: column.Of(column.KindLong)}})
		return nil
	}
	found := slices.DeleteFunc(slices.Clone(l.rows), func([2]int) bool { return strings.Contains(sql, "IS NULL") })
	for _, m := range comparison.FindAllStringSubmatch(sql, -1) {
		bound, _ := strconv.Atoi(m[2])
		found = slices.DeleteFunc(found, func(r [2]int) bool {
			return !(m[1] == "<=" && r[1] <= bound || m[1] == ">" && r[1] > bound || m[1] == "=" && r[1] == bound)
		})
	}
	slices.SortStableFunc(found, func(a, b [2]int) int { return a[1] - b[1] })
	switch {
	case strings.Contains(sql, "count(*)"):
		return row([][]byte{fmt.Append(nil, len(found))})
	case strings.Contains(sql, "max(n)"):
		return row([][]byte{fmt.Append(nil, found[len(found)-1][1])})
	}
	for _, r := range found {
		if err := row([][]byte{fmt.Append(nil, r[0]), fmt.Append(nil, r[1])}); err != nil {
			return err
		}
	}
	return nil
}

// poll adds some rows, and returns what one poll reads from the position of the last.
func (l *loads) poll(t *testing.T, rows ...[2]int) (read []string, err error) {
	l.rows = append(l.rows, rows...)
	wake := make(chan struct{}, 1)
	env := spi.Env{Parallelism: 1, Elem: reflect.TypeFor[string](), Log: slog.New(slog.DiscardHandler), Now: func() int64 { return 1 }}
	env.Wake = func() {
		select {
		case wake <- struct{}{}:
		default:
		}
	}
	if env.Value, err = formats.NewRaw(env.Elem); err != nil {
		t.Fatal(err)
	}
	r, err := NewReader("test", l, Options{Tables: []string{"t"}, Growing: "n", Once: true}, env, l.at, batchtest.Maker[string]{}, clock.Wall())
	if err != nil {
		t.Fatal(err)
	}
	r.Relations = []*Relation{{Table: &Table{Name: "t"}, SQL: "t", Attributes: []Attribute{{SQL: "id"}, {SQL: "n"}}, Key: l.key}}
	if err := r.Begin(); err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	var got batchtest.Batch[string]
	for !r.Ended() {
		_, n, err := r.Poll(&got, 5000, nil)
		if err != nil {
			return nil, err
		}
		if n == 0 && !r.Ended() {
			<-wake
		}
	}
	l.at = r.Snapshot()
	return got.Values, nil
}

func (l *loads) want(t *testing.T, want string, rows ...[2]int) {
	t.Helper()
	read, err := l.poll(t, rows...)
	if got := strings.NewReplacer(`{"id":`, "", `,"n":`, "@", "}", "").Replace(strings.Join(read, " ")); err != nil || got != want {
		t.Errorf("key %v: got %q and %v, want %q", l.key, got, err, want)
	}
}

func TestRowsThatEqualTheHighestValueAreReadOnce(t *testing.T) {
	for _, key := range [][]int{{0}, nil} {
		l := &loads{key: key}
		l.want(t, "1@4 2@5", [2]int{1, 4}, [2]int{2, 5})
		l.want(t, "3@5", [2]int{3, 5})
		l.want(t, "")
		l.want(t, "4@5 5@6", [2]int{4, 5}, [2]int{5, 6})
		l.at[0].Position = []byte(`{"after":"6","nulls":0}`) // as 0.5.0 has stored it
		l.want(t, "")
		l.want(t, "6@6", [2]int{6, 6})
		if key == nil {
			l.want(t, "6@6", [2]int{6, 6})
		} else {
			l.rows[5][1] = 7
			l.want(t, "7@6 6@7", [2]int{7, 6})
		}
	}
}

func TestManyRowsWithOneValue(t *testing.T) {
	l, next := &loads{key: []int{0}}, 0
	poll := func(rows int) (int, error) {
		for range rows {
			next++
			l.rows = append(l.rows, [2]int{next, 1})
		}
		read, err := l.poll(t)
		return len(read), err
	}
	for _, rows := range []int{2500, maxTies, 0} {
		if got, err := poll(rows); got != rows || err != nil {
			t.Fatalf("got %d rows and %v, want %d", got, err, rows)
		}
	}
	if _, err := poll(1); !errors.Is(err, spi.ErrStop) {
		t.Errorf("a row that cannot be told from the others: got %v", err)
	}
	l.rows[len(l.rows)-1][1] = 2
	l.want(t, fmt.Sprint(next, "@2"))
}
