package driver

import (
	"encoding/binary"
	"fmt"
	"net"
	"reflect"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pglogrepl"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/weirstream/weir/dataflow"
)

// A fake speaks as much of PostgreSQL's protocol as a source that follows a table t (id int, v text), which is empty at
// first, asks for. Its log is a list of transactions, the n-th at n*100 to n*100+50.
type fake struct {
	t      *testing.T
	listen net.Listener

	mu     sync.Mutex
	log    [][][]byte // messages between begin and commit
	starts []pglogrepl.LSN
	told   pglogrepl.LSN // what may be forgotten
	idle   uint64        // the log goes on to here, with changes of other tables
	breaks int           // connections that break within the last transaction
	asked  int           // how often it was asked what queries see; the first two times they see none of the log
}

func newFake(t *testing.T, log ...[][]byte) (*fake, *database) {
	f := &fake{t: t, log: log}
	var err error
	if f.listen, err = (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0"); err != nil {
		t.Fatal(err)
	}
	var all sync.WaitGroup
	all.Go(func() {
		for {
			c, err := f.listen.Accept()
			if err != nil {
				return
			}
			all.Go(func() {
				defer c.Close()
				f.serve(pgproto3.NewBackend(c, c))
			})
		}
	})
	t.Cleanup(func() { f.listen.Close(); all.Wait() })
	return f, &database{t: t, settings: map[string]string{"connections.postgres.default.url": "postgres://me@" + f.listen.Addr().String() + "/shop?sslmode=disable"}}
}

func (f *fake) serve(b *pgproto3.Backend) {
	if _, err := b.ReceiveStartupMessage(); err != nil {
		return
	}
	b.Send(&pgproto3.AuthenticationOk{})
	b.Send(&pgproto3.ReadyForQuery{TxStatus: 'I'})
	if b.Flush() != nil {
		return
	}
	sql, prepared := "", map[string]string{}
	for {
		m, err := b.Receive()
		if err != nil {
			return
		}
		switch m := m.(type) {
		case *pgproto3.Parse:
			prepared[m.Name] = m.Query
			b.Send(&pgproto3.ParseComplete{})
		case *pgproto3.Bind:
			sql = prepared[m.PreparedStatement]
			b.Send(&pgproto3.BindComplete{})
		case *pgproto3.Execute:
			f.answer(b, sql)
		case *pgproto3.Sync:
			b.Send(&pgproto3.ReadyForQuery{TxStatus: 'I'})
		case *pgproto3.Query:
			if strings.HasPrefix(m.String, "START_REPLICATION") {
				f.stream(b, m.String)
				return
			}
			f.answer(b, m.String)
			b.Send(&pgproto3.ReadyForQuery{TxStatus: 'I'})
		case *pgproto3.Terminate:
			return
		}
		if b.Flush() != nil {
			return
		}
	}
}

const fakeDefinition = `{"id": 77, "last_column": 2, "published": "1", "listed": true, "members": [{"id": 77, "kind": "r", "identity": "d", "key": ["id"]}],
	"columns": [{"number": 1, "name": "id", "type": 23, "base": 23}, {"number": 2, "name": "v", "type": 25, "base": 25}]}`

// answer sends the rows of the statement that has the longest of some texts.
func (f *fake) answer(b *pgproto3.Backend, sql string) {
	rows, sees := [][]string{}, "5:5:"
	if strings.Contains(sql, "AS catalog") {
		f.mu.Lock()
		if f.asked++; f.asked > 2 {
			sees = "900:900:"
		}
		f.mu.Unlock()
	}
	for _, a := range []struct {
		of   string
		rows [][]string
	}{
		{"SHOW wal_level", [][]string{{"logical"}}},
		{"to_regclass", [][]string{{"77"}}},
		{"relreplident", [][]string{{"public.t", "id", "id", "23", "23", "-1", "0", "-"}, {"public.t", "v", "v", "25", "25", "-1", "-", "-"}}},
		{"FROM pg_publication_tables", [][]string{{"77", "", "-", "-"}}}, {"confirmed_flush_lsn", [][]string{{"reserved", "0/1", "F/0"}}},
		{"pg_create_logical_replication_slot", [][]string{{pglogrepl.LSN(50).String()}}},
		{"pg_current_snapshot()::text", [][]string{{sees}}},
		{"pg_current_wal_insert_lsn", [][]string{{pglogrepl.LSN(60).String()}}},
		{"json_build_object", [][]string{{"5:5:", pglogrepl.LSN(60).String(), "77", fakeDefinition}}},
		{"IDENTIFY_SYSTEM", [][]string{{"42", "1", "F/0", "shop"}}},
	} {
		if strings.Contains(sql, a.of) {
			rows = a.rows
		}
	}
	if len(rows) > 0 {
		d := &pgproto3.RowDescription{}
		for i := range rows[0] {
			d.Fields = append(d.Fields, pgproto3.FieldDescription{Name: fmt.Appendf(nil, "c%d", i), DataTypeOID: 25})
		}
		b.Send(d)
	} else {
		b.Send(&pgproto3.NoData{})
	}
	for _, r := range rows {
		var values [][]byte
		for _, v := range r {
			if v == "-" {
				values = append(values, nil)
			} else {
				values = append(values, []byte(v))
			}
		}
		b.Send(&pgproto3.DataRow{Values: values})
	}
	b.Send(&pgproto3.CommandComplete{CommandTag: []byte("SELECT")})
}

func be(parts ...any) (out []byte) {
	for _, p := range parts {
		if s, ok := p.(string); ok {
			out = append(out, s...)
		} else {
			out, _ = binary.Append(out, binary.BigEndian, p)
		}
	}
	return out
}

func (f *fake) stream(b *pgproto3.Backend, sql string) {
	start := parseLSN(strings.Fields(sql)[4])
	f.mu.Lock()
	f.starts = append(f.starts, start)
	log, broken := f.log, f.breaks > 0
	f.breaks--
	f.mu.Unlock()
	b.Send(&pgproto3.CopyBothResponse{})
	send := func(m []byte) { b.Send(&pgproto3.CopyData{Data: be("w", uint64(0), uint64(0), uint64(0), string(m))}) }
	send(be("R", uint32(77), "public\x00t\x00d", uint16(2), uint8(1), "id\x00", uint32(23), int32(-1), uint8(0), "v\x00", uint32(25), int32(-1)))
	end := uint64(0)
	for i, tx := range log {
		at := uint64(i+1) * 100
		if end = at + 50; pglogrepl.LSN(at) < start {
			continue
		}
		send(be("B", at, uint64(0), uint32(100+i)))
		for k, m := range tx {
			if broken && i == len(log)-1 && k == len(tx)-1 {
				_ = b.Flush() //nolint:errcheck // it breaks here
				return
			}
			send(m)
		}
		send(be("C", uint8(0), at, end, uint64(0)))
	}
	for b.Flush() == nil {
		m, err := b.Receive()
		if d, ok := m.(*pgproto3.CopyData); err != nil || !ok || d.Data[0] != 'r' {
			return
		} else {
			f.mu.Lock()
			f.told = pglogrepl.LSN(binary.BigEndian.Uint64(d.Data[9:]))
			end = max(end, 70, f.idle)
			f.mu.Unlock()
		}
		b.Send(&pgproto3.CopyData{Data: be("k", end, uint64(0), uint8(0))})
	}
}

func inserted(id int, text string) []byte {
	n := fmt.Sprint(id)
	return be("I", uint32(77), "N", uint16(2), "t", uint32(len(n)), n, "t", uint32(len(text)), text)
}

// A connection that breaks within a transaction costs no row and doubles none, though the server sends the
// transaction again from its begin. It is asked for the log from the last whole one on, which is compared.
func TestBrokenWithinTransaction(t *testing.T) {
	long := strings.Repeat("x", 1<<20) // each row is handed on at once
	f, d := newFake(t, [][]byte{inserted(1, "a")}, [][]byte{inserted(2, long), inserted(3, long), inserted(4, "d")})
	f.breaks = 2
	x := d.mustOpen(nil, "tables", "t")
	var got []string
	for _, row := range x.Rows(4) {
		got = append(got, strings.TrimRight(row, "x"))
	}
	d.want(got, "insert id=1 v=a", "insert id=2 v=", "insert id=3 v=", "insert id=4 v=d")
	f.mu.Lock()
	defer f.mu.Unlock()
	if want := []pglogrepl.LSN{50, 100, 100}; !reflect.DeepEqual(f.starts, want) {
		t.Errorf("the log was read from %v, want %v", f.starts, want)
	}
}

// The log tells of a transaction before queries see it. What it did to the columns is looked up when they do: else rows
// from before had null in a column that came with a default.
func TestCatalogBehindLog(t *testing.T) {
	wider := be("R", uint32(77), "public\x00t\x00d", uint16(2), uint8(1), "id\x00", uint32(23), int32(-1), uint8(0), "v\x00", uint32(25), int32(-1))
	f, d := newFake(t, [][]byte{wider, inserted(1, "a")})
	d.want(d.mustOpen(nil, "tables", "t").Rows(1), "insert id=1 v=a")
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.asked != 3 {
		t.Errorf("it asked %d times what queries see, and they see the transaction at the third", f.asked)
	}
}

// A message that the source does not understand stops the job, instead of being skipped.
func TestUnknownInLog(t *testing.T) {
	for want, message := range map[string][]byte{
		"does not understand":     be("Z", uint32(77)),
		"has not described":       be("I", uint32(78), "N", uint16(1), "n"),
		"1 values for 2 columns":  be("I", uint32(77), "N", uint16(1), "n"),
		"in the unknown form 'b'": be("I", uint32(77), "N", uint16(2), "b", uint32(1), "1", "n"),
		"which Weir cannot read":  be("I", uint32(77), "N", uint16(2), "t", uint32(1), "x", "n"),
	} {
		t.Run(want, func(t *testing.T) {
			_, d := newFake(t, [][]byte{message})
			wantStop(t, failure(d.mustOpen(nil, "tables", "t")), "table t", want)
		})
	}
}

// A position without table definitions, as earlier versions wrote it, continues without a snapshot and gets them.
func TestPositionWithoutCatalog(t *testing.T) {
	_, d := newFake(t, [][]byte{inserted(1, "a")}, [][]byte{inserted(2, "b")})
	x := d.mustOpen([]dataflow.SplitState{{Split: "tables", Position: []byte(`{"system":"42","at":"0/96","tables":{"t":77}}`)}}, "tables", "t")
	d.want(x.Rows(1), "insert id=2 v=b")
	for !strings.Contains(string(placeOf(t, x.Snapshot()).Catalog), `"last_column":2`) {
		if _, n, err := x.Poll(&x.Got, 1, nil); n > 0 || err != nil {
			t.Fatal(n, err)
		}
		runtime.Gosched()
	}
}

// The server is told a place when the checkpoint that has it is complete, and no sooner; without changes of the tables
// the place moves all the same, or the server would keep its log.
func TestConfirmed(t *testing.T) {
	f, d := newFake(t, [][]byte{inserted(1, "a")})
	x := d.mustOpen(nil, "tables", "t")
	x.Rows(1)
	at := x.Snapshot()
	told := func() pglogrepl.LSN { f.mu.Lock(); defer f.mu.Unlock(); return f.told }
	if got := told(); got > 50 {
		t.Errorf("%v was confirmed without a checkpoint", got)
	}
	x.Completed(1, at)
	for told() != 150 { // at most a second
		runtime.Gosched()
	}
	f.mu.Lock()
	f.idle = 900
	f.mu.Unlock()
	for placeOf(t, x.Snapshot()).At != pglogrepl.LSN(900).String() {
		if _, n, err := x.Poll(&x.Got, 1, nil); n > 0 || err != nil {
			t.Fatal(n, err)
		}
	}
}
