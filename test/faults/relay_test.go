package faults

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/go-mysql-org/go-mysql/client"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirstream/weir/deltalake/cloud"
	"github.com/weirstream/weir/internal/testenv"
)

// A relay is a real server between two flows: one puts numbers there, the other takes them out. $NAME in its
// texts is what the server's script in deploy/real says of it.
type relay struct {
	name         string
	script, port string
	dies         string // how the script ends it
	in           string // the folder on the server that the numbers come from; "": a local one
	sink, source string
	field        string // of what the source reads has the number; "": n
	twice        bool   // rows may come again, as the sink says
	search       bool   // the source reads what there is, once, when the first flow is done
	flags        []string
	prepare      func(t *testing.T, of func(string) string)
}

var relays = []relay{
	{name: "kafka", script: "kafka", port: "19492", dies: "kill9", sink: `kafka: {topic: numbers}`, source: `kafka: {topic: numbers}`, flags: []string{"--kafka", "127.0.0.1:19492"}, prepare: inKafka},
	{name: "redis", script: "redis", port: "16479", dies: "kill9", sink: `redis: {url: "$WEIR_REDIS", stream: numbers}`, source: `redis: {url: "$WEIR_REDIS", stream: numbers}`},
	// Killed with -9 mosquitto itself loses what it answered for last.
	{name: "mqtt", script: "mqtt", port: "11983", dies: "stop", sink: `mqtt: {url: "$WEIR_MQTT", topic: numbers}`, source: `mqtt: {url: "$WEIR_MQTT", topics: numbers}`, field: "value.n", twice: true},
	{name: "postgres", script: "postgres", port: "15532", dies: "kill9", sink: `postgres: {table: numbers}`, source: `postgres: {table: numbers}`, flags: login("postgres", "15532", "postgres", "dbname", "postgres"), prepare: inPostgres},
	{name: "mysql", script: "mysql", port: "13407", dies: "kill9", sink: `mysql: {table: numbers}`, source: `mysql: {table: numbers}`, flags: login("mysql", "13407", "root", "database", "shop"), prepare: inMySQL},
	{name: "mariadb", script: "mariadb", port: "13409", dies: "kill9", sink: `mysql: {table: numbers}`, source: `mysql: {table: numbers}`, flags: login("mysql", "13409", "root", "database", "shop"), prepare: inMySQL},
	{name: "sftp", script: "sftp", port: "10122", dies: "kill9", sink: `files: {path: "$WEIR_SFTP/numbers", key: "$WEIR_SFTP_KEY", host_key: "$WEIR_SFTP_HOST_KEY"}`,
		source: `files: {path: "$WEIR_SFTP/numbers", watch: 100ms, key: "$WEIR_SFTP_KEY", host_key: "$WEIR_SFTP_HOST_KEY"}`},
	{name: "opensearch", script: "opensearch", port: "19280", dies: "kill9", sink: `opensearch: {url: "$WEIR_OPENSEARCH", index: numbers}`, source: found, search: true, prepare: inIndex},
	{name: "http", script: "opensearch", port: "19290", dies: "kill9", sink: `http: {url: "$WEIR_OPENSEARCH/numbers/_doc", batch: 1}`, source: found, twice: true, search: true, prepare: inIndex},
	inStore("s3", "17271", "kill9", "s3://numbers/FOLDER?endpoint=$WEIR_S3_ENDPOINT&region=us-east-1&path_style=true&access_key=$AWS_ACCESS_KEY_ID&secret_key=$AWS_SECRET_ACCESS_KEY", func(t *testing.T, of func(string) string) {
		if err := os.MkdirAll(filepath.Join(of("WEIR_S3_DATA"), "numbers"), 0o755); err != nil { // a bucket
			t.Fatal(err)
		}
	}),
	inStore("gcs", "17274", "kill9", "gs://$WEIR_GCS_BUCKET/FOLDER?endpoint=$WEIR_GCS_ENDPOINT&anonymous=true", nil),
	// Azurite writes every 5 seconds which objects it has.
	inStore("azure", "17276", "stop", "az://$WEIR_AZURE_CONTAINER/FOLDER?endpoint=$WEIR_AZURE_ENDPOINT&account=$AZURE_STORAGE_ACCOUNT&account_key=$AZURE_STORAGE_KEY", nil),
}

// found reads an index by pages, which are counted from 1 on: what is at 0 is no number.
const found = `http: {url: "$WEIR_OPENSEARCH/numbers/_search?size=1&sort=n", items: "$.hits.hits[*]._source", pages: {number: from}}`

// inStore is a store that has the numbers' files and the table between the flows.
func inStore(name, port, dies, url string, prepare func(*testing.T, func(string) string)) relay {
	table := fmt.Sprintf("delta: {table: %q}", strings.Replace(url, "FOLDER", "table", 1))
	return relay{name: name, script: name, port: port, dies: dies, in: strings.Replace(url, "FOLDER", "in", 1), sink: table, source: table, prepare: prepare}
}

func login(kind, port, user, of, database string) (flags []string) {
	for k, v := range map[string]string{"host": "127.0.0.1", "port": port, "user": user, of: database} {
		flags = append(flags, "--set", "connections."+kind+".default."+k+"="+v)
	}
	return flags
}

func inKafka(t *testing.T, of func(string) string) {
	(&deployment{t: t, brokers: of("WEIR_KAFKA")}).topics("numbers")
}

func inPostgres(t *testing.T, of func(string) string) {
	c, err := pgconn.Connect(t.Context(), of("WEIR_POSTGRES"))
	if err == nil {
		_, err = c.Exec(t.Context(), "CREATE TABLE numbers (id bigserial PRIMARY KEY, n bigint)").ReadAll()
		err = errors.Join(err, c.Close(t.Context()))
	}
	if err != nil {
		t.Fatal(err)
	}
}

func inMySQL(t *testing.T, of func(string) string) {
	c, err := client.Connect(of("WEIR_MYSQL"), "root", "", "")
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for _, sql := range []string{"CREATE DATABASE shop", "CREATE TABLE shop.numbers (id bigint AUTO_INCREMENT PRIMARY KEY, n bigint)"} {
		if _, err := c.Execute(sql); err != nil {
			t.Fatal(err)
		}
	}
}

func inIndex(t *testing.T, of func(string) string) {
	ask(t, http.MethodPut, of("WEIR_OPENSEARCH")+"/numbers", `{"settings": {"index.max_result_window": 1000000}, "mappings": {"properties": {"n": {"type": "long"}}}}`)
	ask(t, http.MethodPost, of("WEIR_OPENSEARCH")+"/numbers/_doc", `{"n": -1}`)
}

// ask returns how many documents an index has, if it is asked for that.
func ask(t *testing.T, method, url, body string) int {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, url, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	req.Header.Set("Content-Type", "application/json")
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	said, err := io.ReadAll(resp.Body)
	var of struct{ Count int }
	if err = errors.Join(err, json.Unmarshal(said, &of)); err != nil || resp.StatusCode >= 300 {
		t.Fatalf("%s: %s, %v", url, said, err)
	}
	return of.Count
}

// variables are those that a script sets for tests.
func (r relay) variables(t *testing.T) map[string]string {
	t.Helper()
	said, err := command("", "env", "-i", "PATH="+os.Getenv("PATH"), "bash", "-c", `eval "$("$0" env "$1")" && env`, "../../deploy/real/"+r.script+".sh", r.port)
	if err != nil {
		t.Fatal(err)
	}
	of := map[string]string{}
	for line := range strings.Lines(said) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		of[name] = value
	}
	return of
}

// Each kind of server is killed while numbers pass through it, and so is weir, before, within and behind that. Each number
// comes out once; one that was put in twice comes twice, and one that was left out is missing, so that the judge is known to see.
func TestRelaysOnRealParts(t *testing.T) {
	testenv.Part(t, "connectors")
	for _, x := range relays {
		t.Run(x.name, func(t *testing.T) { x.run(t) })
	}
}

// put lays files with the numbers into a folder, or a store.
func put(t *testing.T, in string, rows int) {
	t.Helper()
	const each = 500
	store, err := cloud.Open(t.Context(), in)
	if err != nil {
		t.Fatal(err)
	}
	for from := 0; from < rows; from += each {
		var b strings.Builder
		for n := from; n < min(from+each, rows); n++ {
			if n != absent {
				fmt.Fprintf(&b, "{\"n\":%d}\n", n)
			}
		}
		if from+each >= rows {
			fmt.Fprintf(&b, "{\"n\":%d}\n", again)
		}
		if err := store.Put(t.Context(), fmt.Sprintf("part-%06d.jsonl", from), []byte(b.String())); err != nil {
			t.Fatal(err)
		}
	}
}

const (
	relayKills    = 6
	again, absent = 1, 7 // what was put in twice, and not
)

func (x relay) run(t *testing.T) {
	w := newWorld(t, 1)
	w.patient = 5 * time.Minute
	server := func(does string) {
		t.Helper()
		_, err := scriptOutput(x.script+".sh", does, x.port)
		for tries := 0; does == "start" && err != nil && tries < 50; tries++ { // its children may hold on to its memory for a moment
			_, err = scriptOutput(x.script+".sh", does, x.port)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	server("wipe")
	server("start")
	t.Cleanup(func() { server("wipe") })
	variables := x.variables(t)
	of := func(name string) string { return variables[name] }
	if x.prepare != nil {
		x.prepare(t, of)
	}

	in, out := filepath.Join(w.dir, "in"), filepath.Join(w.dir, "out")
	if x.in != "" {
		in = os.Expand(x.in, of)
	}
	if err := os.MkdirAll(filepath.Join(w.dir, "in"), 0o755); err != nil {
		t.Fatal(err)
	}
	field, rows := x.field, 20_000
	if field == "" {
		field = "n"
	}
	if x.search {
		rows = 5_000
	}
	var flows []string
	for _, f := range [][4]string{
		{"first", fmt.Sprintf("files: {path: %q, watch: 100ms}", in), "n", os.Expand(x.sink, of)},
		{"second", os.Expand(x.source, of), field, fmt.Sprintf("files: {path: %q}", out)},
	} {
		text, file := fmt.Sprintf("flow: %s\nsource: {%s}\nsteps: [{limit: {rows: %d}, name: slowly}, {select: {n: cast(%s as long)}}]\nsink: {%s}\n", f[0], f[1], rows/20, f[2], f[3]), filepath.Join(w.dir, f[0]+".yaml")
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		flows = append(flows, file)
	}
	w.flags = append([]string{"-p", "1"}, x.flags...)

	seed := uint64(time.Now().UnixNano())
	random := rand.New(rand.NewPCG(seed, 1))
	kills := 0
	// storm kills both sides while flows run, and returns weir's last life.
	storm := func(r *run, flows []string) *run {
		wait := func(most time.Duration) {
			select {
			case <-time.After(time.Duration(random.Int64N(int64(most)))):
			case <-r.Done():
				w.fatalf(r, "weir ended by itself: %v", r.Wait())
			}
		}
		for kill := range relayKills {
			r.until("a checkpoint is complete", func() bool { return r.checkpointed() >= len(flows) })
			wait(time.Second)
			server(x.dies)
			if kill%2 == 0 { // it begins again while nobody answers
				wait(time.Second)
				r.Kill()
				r = w.startWith(flows)
				wait(2 * time.Second)
			}
			server("start")
			if kill%2 == 1 {
				wait(time.Second)
				r.Kill()
				r = w.startWith(flows)
			}
			kills++
		}
		return r
	}
	var r *run
	if x.search {
		r = w.startWith(flows[:1])
		put(t, in, rows)
		r = storm(r, flows[:1])
		r.until("the index has all", func() bool {
			ask(t, http.MethodPost, of("WEIR_OPENSEARCH")+"/numbers/_refresh", "")
			return ask(t, http.MethodGet, of("WEIR_OPENSEARCH")+"/numbers/_count", "") > rows
		})
		r.rest() // a weir that has only just started does not handle signals yet
		r.interrupt()
		r = storm(w.startWith(flows[1:]), flows[1:])
	} else {
		r = w.startWith(flows)
		r.until("both flows run", func() bool { return r.checkpointed() >= len(flows) })
		put(t, in, rows)
		r = storm(r, flows)
	}

	var got []int64
	changed, longest := time.Now(), time.Duration(0)
	r.until("nothing comes any more", func() bool {
		now := posted(t, out)
		if len(now) != len(got) {
			longest = max(longest, time.Since(changed))
			got, changed = now, time.Now()
		}
		return len(got) >= rows && time.Since(changed) > 3*time.Second || len(got) > 0 && time.Since(changed) > 2*time.Minute
	})
	times := map[int64]int{again: -1, absent: 1}
	for _, n := range got {
		times[n]++
	}
	lost, twice := 0, 0
	for n := range int64(rows) {
		lost += max(0, 1-times[n])
		twice += max(0, times[n]-1)
		delete(times, n)
	}
	t.Logf("%s: %d rows, %d lost, %d twice, %d of nobody; %d kills of the server and of weir, then no news for %v at most, seed %d", x.name, rows, lost, twice, len(times), kills, longest.Round(time.Second), seed)
	if lost > 0 || twice > 0 && !x.twice || len(times) > 0 {
		t.Errorf("not once each")
	}
}
