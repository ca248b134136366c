package hms

import (
	"context"
	"log/slog"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/apache/thrift/lib/go/thrift"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/catalog/audit"
	"github.com/weirstream/weir/catalog/hive"
	"github.com/weirstream/weir/internal/clock"
)

// A client calls methods as Hive's do.
type client struct {
	t     *testing.T
	p     *thrift.TBinaryProtocol
	names *catalog.Catalog
}

func connect(t *testing.T) *client {
	t.Helper()
	names, address := start(t, nil)
	socket := thrift.NewTSocketConf(address, nil)
	return open(t, names, socket, thrift.NewTBufferedTransport(socket, 4096))
}

// open returns a client of whatever carries its calls.
func open(t *testing.T, names *catalog.Catalog, socket *thrift.TSocket, carried thrift.TTransport) *client {
	t.Helper()
	if !socket.IsOpen() {
		if err := socket.Open(); err != nil {
			t.Fatal(err)
		}
	}
	t.Cleanup(func() { socket.Close() })
	return &client{t, thrift.NewTBinaryProtocolConf(carried, nil), names}
}

func start(t *testing.T, who func(context.Context, string) (catalog.Person, error)) (*catalog.Catalog, string) {
	t.Helper()
	return startAudited(t, who, nil)
}

func startAudited(
	t *testing.T, who func(context.Context, string) (catalog.Person, error), log *audit.Log,
) (*catalog.Catalog, string) {
	t.Helper()
	c, err := catalog.Open(t.Context(), t.TempDir(), clock.NewFake(time.Date(2026, 3, 1, 0, 0, 0, 0, time.UTC)))
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	server := &Server{Catalog: c, Who: who, Audit: log, Log: slog.New(slog.DiscardHandler)}
	go func() { ended <- server.Serve(ctx, l) }()
	t.Cleanup(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	return c, l.Addr().String()
}

func (c *client) send(name string, kind thrift.TMessageType, args Struct) {
	c.t.Helper()
	ctx := c.t.Context()
	for _, err := range []error{c.p.WriteMessageBegin(ctx, name, kind, 7), hive.WriteStruct(ctx, c.p, args), c.p.WriteMessageEnd(ctx), c.p.Flush(ctx)} {
		if err != nil {
			c.t.Fatal(err)
		}
	}
}

// call returns the result's fields.
func (c *client) call(name string, args Struct) Struct {
	c.t.Helper()
	c.send(name, thrift.CALL, args)
	_, kind, seq, err := c.p.ReadMessageBegin(c.t.Context())
	if err != nil || seq != 7 {
		c.t.Fatalf("%s: answer %d, %v", name, seq, err)
	}
	s, err := hive.ReadStruct(c.t.Context(), c.p)
	if err != nil {
		c.t.Fatal(err)
	}
	if kind == thrift.EXCEPTION {
		return Struct{-1: s.Str(1)}
	}
	return s
}

// Clients tell what happened by the number of the exception in a result.
func TestCalls(t *testing.T) {
	c := connect(t)
	view := Struct{hive.TableName: "Best", hive.TableDatabase: "Gold", hive.TableType: "VIRTUAL_VIEW", hive.TableStorage: Struct{}, 10: "select 1", hive.TableParameters: hive.StringMap(map[string]string{"view.catalogAndNamespace.part.1": "silver"}), 77: "a field of a newer client"}
	for _, tt := range []struct {
		name   string
		args   Struct
		answer int16 // number of the field that the result has; -2 for none
	}{
		{"get_database", Struct{1: "gold"}, 1},
		{"create_database", Struct{1: Struct{1: "gold"}}, -2},
		{"create_database", Struct{1: Struct{1: "gold"}}, 1},
		{"get_database", Struct{1: "@hive#gold"}, 0},
		{"get_table", Struct{1: "gold", 2: "best"}, 2},
		{"create_table", Struct{1: view}, -2},
		{"create_table_with_environment_context", Struct{1: view}, 1},
		{"get_table", Struct{1: "gold", 2: "BEST"}, 0},
		{"drop_database", Struct{1: "gold"}, 2},
		{"get_open_txns", Struct{}, -1},
		{"drop_table", Struct{1: "gold", 2: "other"}, 1},
		{"get_table_req", Struct{1: Struct{1: "gold", 2: "best"}}, 0},
	} {
		got := c.call(tt.name, tt.args)
		if _, ok := got[tt.answer]; !ok && (tt.answer != -2 || len(got) > 0) {
			t.Errorf("%s %v answers %v, want field %d", tt.name, tt.args, got, tt.answer)
		}
	}
	if got := c.call("get_table", Struct{1: "gold", 2: "best"}).Child(0); got.Str(77) != view.Str(77) || got.Str(10) != "select 1" {
		t.Errorf("the view came back as %v", got)
	}
	e, err := c.names.Table(t.Context(), "gold", "best")
	if err != nil || e.View == nil || e.View.Spark != "select 1" || e.View.Within != "silver" {
		t.Errorf("the catalog has %+v, %v", e, err)
	}
	ours := catalog.View{SQL: `select "n" from t`, Spark: "select `n` from t", Within: "silver", Schema: []byte(`{"type":"struct","fields":[{"name":"n","type":"long","nullable":true,"metadata":{}}]}`)}
	if err := c.names.Create(t.Context(), catalog.Entry{Database: "gold", Name: "rich", View: &ours}); err != nil {
		t.Fatal(err)
	}
	if got := c.call("get_tables", Struct{1: "gold", 2: "b*|x"}).Strings(0); !slices.Equal(got, []string{"best"}) {
		t.Errorf("%v", got)
	}
	for types, want := range map[string]string{"VIRTUAL_VIEW": "gold.best VIRTUAL_VIEW, gold.rich VIRTUAL_VIEW", "MANAGED_TABLE": ""} { // as Trino lists tables
		var got []string
		l, _ := c.call("get_table_meta", Struct{1: "@hive#gold", 2: ".*", 3: hive.StringList([]string{types})})[0].(hive.List)
		for _, x := range l.Items {
			m, _ := x.(Struct)
			got = append(got, m.Str(1)+"."+m.Str(2)+" "+m.Str(3))
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("tables of type %s are %q, want %s", types, got, want)
		}
	}
	shown := c.call("get_table", Struct{1: "gold", 2: "rich"}).Child(0)
	if shown.Str(hive.TableType) != "VIRTUAL_VIEW" || shown.Str(10) != "select `n` from t" || shown.StringMap(hive.TableParameters)["view.query.out.col.0"] != "n" || shown.StringMap(hive.TableParameters)["view.catalogAndNamespace.part.1"] != "silver" {
		t.Errorf("a view of weir sql's is %v", shown)
	}
	c.send("shutdown", thrift.ONEWAY, Struct{})
	if got := c.call("get_all_databases", Struct{}).Strings(0); strings.Join(got, " ") != "default gold" {
		t.Errorf("after a client said shutdown: %v", got)
	}
}

// Hive's clients write small letters, and find a database that was made with others.
func TestLetters(t *testing.T) {
	c := connect(t)
	for _, e := range []catalog.Entry{{Database: "Silver"}, {Database: "Silver", Name: "T", Location: "/t"}} {
		if err := c.names.Create(t.Context(), e); err != nil {
			t.Fatal(err)
		}
	}
	if got := c.call("get_all_databases", Struct{}).Strings(0); strings.Join(got, " ") != "default silver" {
		t.Errorf("databases are %v", got)
	}
	if got := c.call("get_database", Struct{1: "silver"}).Child(0); got.Str(1) != "silver" || !strings.HasSuffix(got.Str(3), "/Silver") {
		t.Errorf("the database is %v", got)
	}
	if got := c.call("get_table", Struct{1: "silver", 2: "t"}).Child(0); got.Str(hive.TableDatabase) != "silver" || got.Str(hive.TableName) != "t" {
		t.Errorf("the table is %v", got)
	}
	if got := c.call("create_database", Struct{1: Struct{1: "silver"}}); got.Child(1) == nil {
		t.Errorf("a second database is made: %v", got)
	}
}
