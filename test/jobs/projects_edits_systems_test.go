package jobs

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/jackc/pgx/v5"
	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	commands "github.com/weirstream/weir/cmd/weir/project"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/test/rig"
	"github.com/weirstream/weir/test/rig/cluster"
	"github.com/weirstream/weir/web"
)

// An editCluster is a cluster with its command line. Both run in this process, unless WEIR_EDIT_PROGRAM names a weir.
type editCluster struct {
	t       *testing.T
	options node.Options
	address string
	kafka   string
	program rig.Folder
	kill    func()
}

func startEditCluster(t *testing.T, broker *cluster.Broker) *editCluster {
	dir := t.TempDir()
	c := &editCluster{t: t, address: rig.FreeAddress(t), kafka: broker.Addr, options: node.Options{
		Dir: filepath.Join(dir, "node"), Lake: filepath.Join(dir, "lake"), Slots: 32, Settings: broker.Settings(),
		Checkpoints: filepath.Join(dir, "checkpoints"), CheckpointInterval: 500 * time.Millisecond,
	}}
	if m := rig.SlowStore(t); m != nil {
		c.options.Lake = rig.ServeFolder(t, m, c.options.Lake)
		c.options.Checkpoints = rig.ServeFolder(t, m, c.options.Checkpoints)
	}
	c.program = rig.Folder{TB: t, Dir: dir, Program: os.Getenv("WEIR_EDIT_PROGRAM"), Env: rig.Environ()}
	log := must(os.Create(c.program.Path("log")))(t)
	t.Cleanup(func() { rig.Check(t, log.Close()) })
	c.options.Log = slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	c.start()
	return c
}

func (c *editCluster) start() {
	o := c.options
	if c.program.Program != "" {
		p := c.program.Start("dev", "--dir", o.Dir, "--lake", o.Lake, "--checkpoints", o.Checkpoints,
			"--listen", c.address, "--kafka", c.kafka, "--slots", fmt.Sprint(o.Slots),
			"--checkpoint-interval", o.CheckpointInterval.String(), "--log", c.program.Path("log"))
		p.REST()
		c.kill = p.Kill
		return
	}
	started := cluster.Start(c.t, o)
	handler := web.New(started.Cluster, web.Options{Uploads: filepath.Join(o.Dir, "packs")})
	started.Serve(handler)
	var alive sync.RWMutex // no request outlives its node
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if alive.TryRLock() {
			defer alive.RUnlock()
			handler.ServeHTTP(w, r)
		}
	})}
	go server.Serve(must(net.Listen("tcp", c.address))(c.t))
	c.kill = sync.OnceFunc(func() {
		rig.Check(c.t, server.Close())
		started.Stop()
		alive.Lock()
	})
	c.t.Cleanup(c.kill)
}

// weir runs a command, which is killed when ctx ends.
func (c *editCluster) weir(ctx context.Context, args ...string) (out []byte, err error) {
	var stdout, stderr bytes.Buffer
	args = slices.Concat(args, []string{"--job-manager", c.address})
	if c.program.Program != "" {
		cmd := c.program.Command(ctx, args...)
		cmd.Stdout, cmd.Stderr = &stdout, &stderr
		err = cmd.Run()
	} else {
		cmd := &cobra.Command{Use: "weir", SilenceUsage: true, SilenceErrors: true}
		cmd.AddCommand(commands.Commands()...)
		cmd.SetArgs(args)
		cmd.SetIn(strings.NewReader(""))
		cmd.SetOut(&stdout)
		cmd.SetErr(&stderr)
		err = cmd.ExecuteContext(ctx)
	}
	if err != nil {
		isWarning := func(line string) bool { return strings.HasPrefix(line, "warning: ") }
		said := slices.DeleteFunc(strings.Split(stderr.String(), "\n"), isWarning)
		err = fmt.Errorf("%w\n%s", err, strings.Join(said, "\n"))
	}
	return stdout.Bytes(), err
}

// A shopDatabase has the table shops: as a topic of Debezium events, and also in PostgreSQL if WEIR_POSTGRES is set.
type shopDatabase struct {
	t       *testing.T
	broker  *cluster.Broker
	conn    *pgx.Conn
	columns []draftColumn
	rows    map[int]map[string]any // by key, and by the ids of the columns
	events  int
}

// replicationSlots limits the histories that use PostgreSQL at once.
var replicationSlots = make(chan struct{}, 8)

func newShopDatabase(t *testing.T, broker *cluster.Broker, site *draftSite) *shopDatabase {
	db := &shopDatabase{t: t, broker: broker, columns: draftColumns("shop:BIGINT"), rows: map[int]map[string]any{}}
	server := must(url.Parse(os.Getenv("WEIR_POSTGRES")))(t)
	if server.Host == "" {
		return db
	}
	replicationSlots <- struct{}{}
	t.Cleanup(func() { <-replicationSlots })
	connect := func() *pgx.Conn {
		conn := must(pgx.Connect(t.Context(), server.String()))(t)
		t.Cleanup(func() { rig.Check(t, conn.Close(context.Background())) })
		return conn
	}
	admin, name := &shopDatabase{t: t, conn: connect()}, "edits_"+strings.ToLower(rand.Text()[:10])
	admin.exec("CREATE DATABASE %s", name)
	t.Cleanup(func() {
		admin.exec("SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE datname = '%s'", name)
		admin.exec("DROP DATABASE %s", name)
	})
	server.Path = "/" + name
	db.conn = connect()
	db.exec("CREATE TABLE shops (shop bigint PRIMARY KEY)")
	site.postgres = fmt.Sprintf(`url: "postgres://%s/%s", user: %s, slot: %[2]s`,
		server.Host, name, server.User.Username())
	return db
}

func (db *shopDatabase) exec(format string, args ...any) {
	if db.conn != nil {
		must(db.conn.Exec(context.Background(), fmt.Sprintf(format, args...)))(db.t)
	}
}

// alter gives the table the columns of a draft.
func (db *shopDatabase) alter(to []draftColumn) {
	index := func(all []draftColumn, id string) int {
		return slices.IndexFunc(all, func(c draftColumn) bool { return c.id == id })
	}
	for _, c := range to {
		dataType := strings.NewReplacer("STRING", "text", "DOUBLE", "float8").Replace(c.cast)
		switch i := index(db.columns, c.id); {
		case i < 0:
			db.exec("ALTER TABLE shops ADD %s %s", c.name, dataType)
		case db.columns[i].name != c.name:
			db.exec("ALTER TABLE shops RENAME %s TO %s", db.columns[i].name, c.name)
		case db.columns[i].cast != c.cast:
			db.exec("ALTER TABLE shops ALTER %s TYPE %s", c.name, dataType)
		}
	}
	for _, c := range db.columns {
		if index(to, c.id) < 0 {
			db.exec("ALTER TABLE shops DROP %s", c.name)
		}
	}
	db.columns = to
}

// put writes a row whose values follow from its staff, or deletes it if that is negative.
func (db *shopDatabase) put(shop, staff int, marker int64) {
	row, named := map[string]any{"shop": shop, "w": marker}, map[string]any{"shop": shop, "w": marker}
	updates := []string{"w = excluded.w"}
	for i, c := range db.columns[2:] {
		row[c.id] = staff + i
		if c.cast == "STRING" {
			row[c.id] = fmt.Sprint("r", (staff+i)%3)
		}
		named[c.name] = row[c.id]
		updates = append(updates, c.name+" = excluded."+c.name)
	}
	text := must(json.Marshal(named))(db.t)
	event := fmt.Sprintf(`{"op": "c", "after": %s}`, text)
	if staff < 0 {
		delete(db.rows, shop)
		event = fmt.Sprintf(`{"op": "d", "before": %s}`, text)
		db.exec("DELETE FROM shops WHERE shop = %d", shop)
	} else {
		db.rows[shop] = row
		db.exec("INSERT INTO shops SELECT * FROM json_populate_record(NULL::shops, '%s') "+
			"ON CONFLICT (shop) DO UPDATE SET %s", text, strings.Join(updates, ", "))
	}
	db.broker.Send("shops", event)
	db.events++
}

// rewrite writes each row again, so that the topic has it with the current columns.
func (db *shopDatabase) rewrite() {
	for _, shop := range slices.Sorted(maps.Keys(db.rows)) {
		db.put(shop, db.rows[shop]["staff"].(int), db.rows[shop]["w"].(int64))
	}
}

// query returns one for DuckDB that gives some columns of the rows.
func (db *shopDatabase) query(columns []draftColumn) string {
	var rows []string
	for _, shop := range slices.Sorted(maps.Keys(db.rows)) {
		var values []string
		for _, c := range columns {
			values = append(values, string(must(json.Marshal(db.rows[shop][c.id]))(db.t)))
		}
		rows = append(rows, "("+strings.Join(values, ", ")+")")
	}
	return fmt.Sprintf("SELECT unnest('[%s]'::STRUCT(%s)[], recursive := true)",
		strings.Join(rows, ", "), declaration(columns))
}

// A keyedStore has the rows of the keyed sinks: in Redis if WEIR_REDIS is set, and otherwise in topics.
type keyedStore struct {
	t        *testing.T
	redis    redis.Conn
	prefix   string
	broker   *cluster.Broker
	consumer *kgo.Client
	topics   map[string]map[string]string // the rows of each, by key
}

// foreignRow is in every sink from the start. No job has written it, so none may delete it.
const foreignRow = "id=-1"

func newKeyedStore(t *testing.T, broker *cluster.Broker, site *draftSite) *keyedStore {
	s := &keyedStore{t: t, broker: broker, prefix: rand.Text(), topics: map[string]map[string]string{}}
	site.redis, site.prefix = os.Getenv("WEIR_REDIS"), s.prefix
	sinks := []string{"online"}
	if site.redis != "" {
		s.redis = must(redis.DialURL(site.redis))(t)
		t.Cleanup(func() { rig.Check(t, s.redis.Close()) })
	} else {
		s.consumer = must(kgo.NewClient(kgo.SeedBrokers(broker.Addr), kgo.DisableClientMetrics(),
			kgo.ConsumeTopics(sinks...), kgo.FetchIsolationLevel(kgo.ReadCommitted())))(t)
		t.Cleanup(s.consumer.Close)
	}
	for _, sink := range sinks {
		s.topics[sink] = map[string]string{}
		s.put(sink, -1)
	}
	return s
}

func (s *keyedStore) put(sink string, id int) {
	if s.redis != nil {
		must(s.redis.Do("HSET", fmt.Sprintf("%s:%s:%d", s.prefix, sink, id), "id", id))(s.t)
		return
	}
	row := fmt.Appendf(nil, `{"id":%d}`, id)
	s.broker.Produce(&kgo.Record{Topic: sink, Key: row, Value: row})
}

func (s *keyedStore) delete(sink string, id int) {
	if s.redis != nil {
		must(s.redis.Do("DEL", fmt.Sprintf("%s:%s:%d", s.prefix, sink, id)))(s.t)
		return
	}
	s.broker.Produce(&kgo.Record{Topic: sink, Key: fmt.Appendf(nil, `{"id":%d}`, id)})
}

// rows returns the sorted rows of a sink.
func (s *keyedStore) rows(sink string) (all []string) {
	if s.redis != nil {
		for _, key := range must(redis.Values(s.redis.Do("KEYS", s.prefix+":"+sink+":*")))(s.t) {
			all = append(all, namedLine(must(redis.StringMap(s.redis.Do("HGETALL", key)))(s.t)))
		}
		return slices.Sorted(slices.Values(all))
	}
	var noWaiting context.Context
	for _, r := range s.consumer.PollFetches(noWaiting).Records() {
		delete(s.topics[r.Topic], string(r.Key))
		if r.Value == nil {
			continue
		}
		fields, row := map[string]json.RawMessage{}, map[string]string{}
		rig.Check(s.t, json.Unmarshal(r.Value, &fields))
		for name, value := range fields {
			row[name] = string(value)
		}
		s.topics[r.Topic][string(r.Key)] = namedLine(row)
	}
	return slices.Sorted(maps.Values(s.topics[sink]))
}
