package batchtest

import (
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/stream/spi"
)

type keyed struct {
	ID   int64  `json:"id" weir:"id"`
	Text string `json:"text" weir:"text"`
}

// A databaseSink is the sink of a database that writes to the table weir_once.
type databaseSink struct {
	t      *testing.T
	driver spi.SinkDriver
	env    spi.Env
	w      spi.Writer
	c      spi.Committer
}

func (s *databaseSink) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func openDatabase(t *testing.T, driver spi.SinkDriver, settings map[string]string, query func(sql string) string, options map[string]string) *databaseSink {
	t.Helper()
	s, settings := &databaseSink{t: t, driver: driver}, maps.Clone(settings)
	settings["lake.root"] = t.TempDir()
	query("DROP TABLE IF EXISTS weir_once")
	query("DROP TABLE IF EXISTS weir_epochs")
	query("CREATE TABLE weir_once (id bigint PRIMARY KEY, text varchar(50))")
	value, err := jsoncodec.New(reflect.TypeFor[keyed]())
	s.check(err)
	options["table"] = "weir_once"
	if _, said := options["key"]; !said {
		options["key"] = "id"
	}
	s.env = spi.Env{
		Pipeline: "shop", Operator: "out", Parallelism: 1, Settings: settings, Elem: reflect.TypeFor[keyed](), Value: value, Log: slog.New(slog.NewTextHandler(t.Output(), nil)),
		Connector: dataflow.Connector{Options: options}, Wake: func() {}, Count: func(string, int64) {},
	}
	s.begin(0, nil)
	t.Cleanup(s.end)
	return s
}

func (s *databaseSink) end() {
	s.t.Helper()
	if s.w != nil {
		s.check(s.w.Close())
	}
	if s.c != nil {
		s.check(s.c.Close())
	}
	s.w, s.c = nil, nil
}

// begin opens the sink, anew behind a checkpoint whose commit is said again.
func (s *databaseSink) begin(epoch dataflow.Epoch, handles []dataflow.CommitHandle) {
	s.t.Helper()
	s.end()
	var err error
	s.c, err = s.driver.OpenCommitter(s.t.Context(), s.env)
	s.check(err)
	s.check(s.c.Check(s.t.Context(), epoch))
	if handles != nil {
		_, err = s.c.Commit(s.t.Context(), epoch, handles)
		s.check(err)
	}
	s.w, err = s.driver.OpenWriter(s.t.Context(), s.env, nil)
	s.check(err)
	s.check(s.w.Start(s.t.Context()))
}

// prepare returns the handles of some rows.
func (s *databaseSink) prepare(epoch dataflow.Epoch, rows ...keyed) (handles []dataflow.CommitHandle) {
	s.t.Helper()
	_, err := s.w.Write(&Batch[keyed]{Values: rows}, 0)
	s.check(err)
	done := make(chan spi.Prepared, 1)
	s.w.Prepare(epoch, false, func(p spi.Prepared, err error) { s.check(err); done <- p })
	for _, h := range (<-done).Handles {
		handles = append(handles, dataflow.CommitHandle{Data: h})
	}
	return handles
}

// Once tries the sink of a database: rows change those that have their key, and a commit that is said again changes
// nothing, also where the rows have been changed since. query asks the database, and returns all values.
func Once(t *testing.T, driver spi.SinkDriver, settings map[string]string, query func(sql string) string) {
	s := openDatabase(t, driver, settings, query, map[string]string{})
	var first []dataflow.CommitHandle
	for epoch := dataflow.Epoch(1); epoch <= 2; epoch++ {
		handles := s.prepare(epoch, keyed{1, fmt.Sprint("it's ", epoch)}, keyed{int64(epoch) * 10, `\n"`}, keyed{1, fmt.Sprint("last ", epoch)})
		if first == nil {
			first = handles
		}
		_, err := s.c.Commit(t.Context(), epoch, handles)
		s.check(err)
	}
	_, err := s.c.Commit(t.Context(), 1, first)
	s.check(err)
	if got, want := query("SELECT id, text FROM weir_once ORDER BY id"), `[[1 last 2] [10 \n"] [20 \n"]]`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// Together starts several sinks at once in a database that has no table of epochs.
func Together(t *testing.T, driver spi.SinkDriver, settings map[string]string, query func(sql string) string) {
	s := openDatabase(t, driver, settings, query, map[string]string{})
	for range 10 {
		query("DROP TABLE weir_epochs")
		var sinks errgroup.Group
		for i := range 8 {
			sinks.Go(func() error {
				env := s.env
				env.Operator = dataflow.OperatorID(fmt.Sprint("out", i))
				c, err := driver.OpenCommitter(t.Context(), env)
				if err != nil {
					return err
				}
				return c.Close()
			})
		}
		s.check(sinks.Wait())
		if got := query("SELECT count(*) FROM weir_epochs"); got != "[[8]]" {
			t.Fatalf("%s sinks have an epoch, want 8", got)
		}
	}
}

// Refuses tries the sink of a database with rows that it can never take: these are told, each with the reason, also when the
// commit is said again, and the others are written once. Without a policy nothing is written.
func Refuses(t *testing.T, driver spi.SinkDriver, settings map[string]string, query func(sql string) string) {
	long := strings.Repeat("x", 51)
	rows := []keyed{{1, "a"}, {2, long}, {3, "c"}, {1, long}, {4, "d"}}
	s := openDatabase(t, driver, settings, query, map[string]string{spi.BadRecordsOption: string(spi.BadRoute)})
	handles := s.prepare(1, rows...)
	for range 2 {
		_, err := s.c.Commit(t.Context(), 1, handles)
		refused := new(spi.RowsError)
		if !errors.As(err, &refused) {
			t.Fatalf("got %v, want the rows that are refused", err)
		}
		if slices.Sort(refused.Rows); !slices.Equal(refused.Rows, []int{1, 3}) || !strings.Contains(refused.Each[1].Error(), "too long") {
			t.Errorf("rows %v are refused: %v", refused.Rows, refused.Each)
		}
		if got, want := query("SELECT id, text FROM weir_once ORDER BY id"), "[[1 a] [3 c] [4 d]]"; got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	var batch struct{ Object string }
	s.check(json.Unmarshal(handles[0].Data, &batch))
	staged := filepath.Join(s.env.Settings["lake.root"], batch.Object)
	if _, err := os.ReadFile(staged); err != nil {
		t.Errorf("the rejected rows are deleted before a dead-letter output has them: %v", err)
	}
	_, err := s.c.Commit(t.Context(), 2, s.prepare(2, keyed{5, "e"}))
	s.check(err)
	if _, err := os.Stat(staged); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the rejected rows are still there after the next commit: %v", err)
	}
	s = openDatabase(t, driver, settings, query, map[string]string{})
	if _, err := s.c.Commit(t.Context(), 1, s.prepare(1, rows...)); !errors.Is(err, spi.ErrStop) || errors.As(err, new(*spi.RowsError)) {
		t.Errorf("without a policy: %v", err)
	}
	if got := query("SELECT count(*) FROM weir_once"); got != "[[0]]" {
		t.Errorf("%s rows are there", got)
	}
}

// Settles tries the sink of a database that has references which count at the end of a transaction. Rows that break one then
// are told, and those that refer to later ones are written, also where a later row has their key. query may change the table.
func Settles(t *testing.T, driver spi.SinkDriver, settings map[string]string, query func(sql string) string) {
	s := openDatabase(t, driver, settings, query, map[string]string{spi.BadRecordsOption: string(spi.BadRoute), "batch": "3"})
	query("ALTER TABLE weir_once ADD parent bigint GENERATED ALWAYS AS (nullif(text, '')::bigint) STORED REFERENCES weir_once DEFERRABLE INITIALLY DEFERRED")
	for epoch, tt := range []struct {
		rows    []keyed
		refused []int
		want    string
	}{
		{[]keyed{{1, "5"}, {2, ""}, {3, "1"}, {4, ""}, {5, ""}}, nil, "[[1 5] [2 ] [3 1] [4 ] [5 ]]"},
		{[]keyed{{10, "15"}, {11, "99"}, {12, "x"}, {13, "11"}, {14, "10"}, {15, ""}, {2, "16"}, {3, "98"}, {1, "15"}, {16, ""}, {2, "4"}, {3, "4"}}, []int{1, 2, 3},
			"[[1 15] [2 4] [3 4] [4 ] [5 ] [10 15] [14 10] [15 ] [16 ]]"},
	} {
		_, err := s.c.Commit(t.Context(), dataflow.Epoch(epoch+1), s.prepare(dataflow.Epoch(epoch+1), tt.rows...))
		refused := new(spi.RowsError)
		if !errors.As(err, &refused) {
			s.check(err)
		}
		if !slices.Equal(refused.Rows, tt.refused) {
			t.Errorf("rows %v are refused: %v, want %v", refused.Rows, refused.Each, tt.refused)
		}
		if got := query("SELECT id, text FROM weir_once ORDER BY id"); got != tt.want {
			t.Errorf("got %s, want %s", got, tt.want)
		}
	}
}
