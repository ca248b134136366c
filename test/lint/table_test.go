package lint

import (
	"path"
	"slices"
	"strings"
)

const module = "github.com/weirstream/weir"

// layers are the top-level folders, from the lowest layer to the highest. A folder imports only its own layer and lower
// ones, and the folders of a layer form no cycle.
var layers = []layer{
	{"base", []string{"dataflow", "internal"}},
	{"libraries", []string{"stream", "deltalake"}},
	{"connectors", []string{"formats", "connectors"}},
	{"engine", []string{"state", "checkpoint", "cluster", "actors", "jobmanager", "taskmanager"}},
	{"languages", []string{"catalog", "sql", "flow", "schedule"}},
	{"projects", []string{"api", "project"}},
	{"server", []string{"broker", "node", "web", "local"}},
	{"programs", []string{"examples", "bench", "cmd", "deploy", "test"}},
}

// aboveItsLayer is the one exception: the test kit for Go jobs runs them on the engine's subtasks.
const aboveItsLayer = "stream/streamtest"

// sqlMigrations counts as a part of the folder sql, whose state it converts.
const sqlMigrations = "internal/migrate/sqlstate"

// A restriction narrows what the packages at and below a path may import. Only the one with the longest path applies.
// Most packages need none.
type restriction struct {
	path string // below the module; a segment may be *

	// never are packages it must not import directly, nor those below them. A
	// leading = means that package alone, without those below.
	never []string

	// only, if not nil, are all packages outside std that it may import.
	only []string
}

// io are the packages that reach outside the process.
var io = []string{"=os", "os/exec", "=net", "net/http", "syscall", "io/ioutil", "database/sql", "log/syslog"}

// engine is what connectors and jobs do not see.
var engine = within("state", "checkpoint", "cluster", "actors", "jobmanager", "=taskmanager", "internal/control")

var restrictions = []restriction{
	{path: "actors", never: append(within("=stream"), "github.com/hashicorp/raft", "github.com/hashicorp/memberlist", "github.com/cockroachdb/pebble/v2")},
	{path: "api", never: append(within("schedule", "flow", "sql", "catalog", "connectors", "project"), engine...)},
	{path: "broker", never: append(within("stream", "connectors"), engine...)},
	{path: "catalog", never: engine},
	{path: "checkpoint", never: []string{"github.com/cockroachdb/pebble/v2"}},
	{path: "checkpoint/savepoint"},
	{path: "cmd", never: []string{"github.com/danielgtaylor/huma/v2"}},
	{path: "connectors/*", only: within("dataflow", "stream", "stream/spi", "connectors/internal")},
	{path: "connectors/*/driver", never: within("=stream")},
	{path: "connectors/builtin"},
	{path: "connectors/failover"},
	{path: "connectors/internal"},
	{path: "connectors/kafka/archive"},
	{path: "connectors/kafka/fetch"},
	{path: "connectors/mysql/mysqlspec"},
	{path: "connectors/scan", never: io},
	{path: "connectors/seal"},
	{path: "connectors/spec", never: io},
	{path: "connectors/view", only: append(within("deltalake/column", "formats/record", "stream", "stream/spi"), "github.com/cespare/xxhash/v2"), never: io},
	{path: "connectors/webrequest"},
	{path: "dataflow", only: []string{}, never: io},
	{path: "deltalake", never: within("dataflow", "stream", "internal/objstore")},
	{path: "deltalake/tablestore"},
	{path: "deltalake/cloud"},
	{path: "deltalake/urlstore"},
	{path: "deltalake/column", only: append(within("deltalake/internal/plainjson"), "github.com/parquet-go/parquet-go/variant")},
	{path: "deltalake/column/spark", only: append(within("deltalake/column"), "golang.org/x/text/cases", "golang.org/x/text/language"), never: io},
	{path: "deltalake/expr", only: within("deltalake/column", "deltalake/column/spark", "internal/syntax")},
	{path: "deltalake/dialect", only: append(
		within("deltalake/column", "deltalake/column/spark", "deltalake/expr",
			"internal/clock", "internal/jsonscan", "internal/regex", "internal/syntax"),
		"github.com/antchfx/xpath", "github.com/parquet-go/parquet-go/variant",
		"github.com/cespare/xxhash/v2", "golang.org/x/text/cases", "golang.org/x/text/language"), never: io},
	{path: "deltalake/internal/parquet", never: within("dataflow", "internal")},
	{path: "deltalake/internal/plainjson", only: []string{}},
	{path: "deltalake/parquetfile", only: within("deltalake/column", "deltalake/internal/parquet")},
	{path: "examples", never: engine},
	{path: "flow", never: engine},
	{path: "flow/nifi", never: io},
	{path: "formats/cell", never: io},
	{path: "formats/infer", never: io},
	{path: "formats/record", only: within("dataflow", "deltalake/column"), never: io},
	{path: "internal/control", only: within("dataflow", "internal/progress")},
	{path: "internal/control/remote", only: within("dataflow", "internal/clock", "internal/control", "internal/failpoint", "internal/queue", "internal/retry")},
	{path: "internal/coverage", only: []string{}, never: io},
	{path: "internal/duration", only: []string{}, never: io},
	{path: "internal/radix", only: []string{}, never: io},
	{path: "internal/jsonscan", only: []string{"golang.org/x/text/encoding/charmap"}, never: io},
	{path: "internal/keywalk", only: []string{}},
	{path: "internal/progress", only: []string{}, never: io},
	{path: "internal/queue", only: []string{}, never: io},
	{path: "internal/syntax", only: []string{}, never: io},
	{path: "jobmanager", never: within("=stream", "actors", "taskmanager")},
	{path: "jobmanager/chain", only: within("dataflow", "internal/control", "internal/progress"), never: io},
	{path: "jobmanager/rounds", only: within("dataflow", "internal/progress"), never: io},
	{path: "jobmanager/autoscale", only: within("dataflow", "internal/control", "internal/model", "jobmanager/fsm")},
	{path: "jobmanager/balance", only: within("dataflow", "internal/control")},
	{path: "jobmanager/fsm", only: within("dataflow", "checkpoint", "internal/model", "internal/progress")},
	{path: "jobmanager/job", only: within("dataflow", "checkpoint", "internal/control", "internal/failpoint", "jobmanager/autoscale", "jobmanager/fsm", "stream/spi", "internal/model",
		"internal/progress")},
	{path: "jobmanager/journal", only: append(within("dataflow", "checkpoint", "internal/objstore", "internal/failpoint", "jobmanager/fsm"), "golang.org/x/sync/semaphore")},
	{path: "local", only: within("node", "checkpoint", "dataflow", "internal/duration", "internal/model", "jobmanager",
		"jobmanager/fsm", "internal/memtune", "internal/objstore/hdfs")},
	{path: "node/access", never: within("=node", "sql/exec", "project/sqljob", "project/jobfile")},
	{path: "node/cleanup", never: within("=node", "sql/exec", "project/sqljob", "project/jobfile")},
	{path: "node/datasets", never: within("=node", "sql/exec", "project/sqljob", "project/jobfile")},
	{path: "node/diagnostics", never: within("=node", "sql/exec", "project/sqljob", "project/jobfile")},
	{path: "node/erasures", never: within("=node")},
	{path: "node/packs", never: within("=node", "sql/exec", "project/sqljob", "project/jobfile")},
	{path: "node/protocol", never: within("=node", "sql/exec", "project/sqljob", "project/jobfile")},
	{path: "node/queries", never: within("=node")},
	{path: "node/replication", never: within("=node", "sql/exec", "project/sqljob", "project/jobfile")},
	{path: "node/savepoints", never: within("=node", "sql/exec", "project/sqljob", "project/jobfile")},
	{path: "project/browse", never: engine},
	{path: "project/freshness", only: within("api", "internal/model"), never: io},
	{path: "project/change", never: append(append(within("project", "api"), engine...), io...)},
	{path: "project/config", only: append(within("dataflow", "internal/charset", "internal/model", "internal/yamlfile", "schedule"), "go.yaml.in/yaml/v3")},
	{path: "project/jobfile", never: engine},
	{path: "project/lineage", never: engine},
	{path: "project/preview", never: engine},
	{path: "project/python", never: append(within("=sql"), engine...)},
	{path: "project/rebuild", only: within("api", "project/lineage")},
	{path: "project/rebuild/drive"},
	{path: "project/sqljob", never: engine},
	{path: "schedule", never: engine},
	{path: "sql", never: engine},
	{path: "internal/regex", only: []string{"github.com/dlclark/regexp2"}, never: io},
	{path: "sql/resolve", never: append(within("=sql"), append(io, "github.com/duckdb")...)},
	{path: "sql/ducksql", never: append(within("=sql"), append(io, "github.com/duckdb")...)},
	{path: "sql/ducksql/callback", never: within("=sql")},
	{path: "sql/scd", never: append(within("stream"), io...)},
	{path: "sql/timefilter", never: append(within("stream"), io...)},
	{path: "sql/optimize", never: append(within("stream"), io...)},
	{path: "sql/pipeline", only: within("internal/syntax"), never: io},
	{path: "sql/plan", never: append(within("stream"), io...)},
	{path: "sql/replay", never: append(within("=sql"), engine...)},
	{path: "sql/streaming", never: append(within("=sql"), engine...)},
	{path: "sql/udf", never: append(within("=sql"), engine...)},
	{path: "state", never: within("checkpoint")},
	{path: "stream", only: within("dataflow", "internal/duration", "stream/spi", "stream/internal/kernel")},
	{path: "stream/internal/kernel", only: within("dataflow", "internal/radix", "stream/spi"), never: io},
	{path: "stream/pattern", only: within("stream")},
	{path: "stream/spi", only: within("dataflow")},
	{path: "stream/streamtest"},
	{path: "taskmanager", never: within("=stream", "jobmanager")},
	{path: "taskmanager/attempt", only: within("dataflow", "checkpoint", "internal/control")},
	{path: "taskmanager/exchange", never: within("=stream", "state", "checkpoint", "internal/control")},
	{path: "taskmanager/pack"},
	{path: "taskmanager/process", never: within("=stream", "state", "checkpoint", "actors", "taskmanager/exchange")},
	{path: "test/faults", never: engine},
	{path: "web/isolate", never: within("=web")},
	{path: "web/provision", never: within("=web", "node")},
}

// tier1 are the packages that simulation runs a million times from a seed: no
// goroutine, clock, randomness or I/O, and no output in the order of a map.
var tier1 = []string{"stream/internal/kernel", "checkpoint", "actors/subtask", "actors/channel", "jobmanager/autoscale", "jobmanager/fsm", "jobmanager/job", "taskmanager/attempt", "cluster/lease"}

// tier1Drivers are files in tier-1 packages that are drivers all the same: they do
// the I/O that the deciders beside them ask for. Goroutines and clocks stay banned.
var tier1Drivers = map[string]string{}

// Sizes, in lines. What is over them has an exception here, with its reason.
const (
	maxFile     = 660 // 600 is the aim; a tenth over it is no reason to split
	maxTestFile = 900
	maxFunction = 120 // 70 is the aim; beyond this a review is due
)

// longFiles and longFunctions name what may be longer, and why.
var (
	longFiles     = map[string]string{}
	longFunctions = map[string]string{} // file:function
)

// clockUsers are folders or files that may call time.Now and its kin, and why.
var clockUsers = map[string]string{
	"internal/clock":             "it is the clock",
	"internal/objstore/stall.go": "deadlines of connections are times of the machine's clock",
	"deltalake":                  "a public library that stands alone: its own options take the time, these are their defaults",
	"cmd":                        "the binary runs in real time; nothing of it is simulated",
	"examples":                   "jobs are users' code: one that wants the time of ingestion asks for it",
}

// initUsers are files that may have an init function, and why.
var initUsers = map[string]string{
	"flow/nifi/functions.go":         "an optional part registers itself",
	"internal/objstore/hdfs/hdfs.go": "likewise",
	"formats/avro/functions.go":      "the SQL functions lie in a lower layer than the format that two of them need",
}

// optionalParts serve few users, and get only fixes. No core package depends on them.
var optionalParts = within("flow/nifi", "flow/from", "schedule/airflow", "internal/objstore/hdfs", "catalog/hms", "cmd/weir/dev")

// optionalUsers are the public packages that may link optional parts, as the layer of programs may.
var optionalUsers = within("deltalake/cloud", "=flow", "flow/flowtest", "local")

// within makes import paths of folders of this module, keeping a leading =.
func within(folders ...string) []string {
	out := make([]string, len(folders))
	for i, f := range folders {
		eq := ""
		if rest, ok := strings.CutPrefix(f, "="); ok {
			eq, f = "=", rest
		}
		out[i] = eq + module + "/" + f
	}
	return out
}

// restrictionOf returns the restriction of the package at dir (below the module), and the folder that its path stands
// for: connectors/kafka for connectors/*.
func restrictionOf(dir string) (h restriction, folder string, ok bool) {
	best := 0
	for _, c := range restrictions {
		if f, ok := covers(c.path, dir); ok && strings.Count(c.path, "/")+1 >= best {
			// A path named in full wins over one with a star.
			if strings.Count(c.path, "/")+1 == best && strings.Contains(c.path, "*") {
				continue
			}
			best, h, folder = strings.Count(c.path, "/")+1, c, f
		}
	}
	return h, folder, best > 0
}

// covers reports whether dir is at or below pattern, and the folder that pattern
// stands for.
func covers(pattern, dir string) (string, bool) {
	p, d := strings.Split(pattern, "/"), strings.Split(dir, "/")
	if len(d) < len(p) {
		return "", false
	}
	for i := range p {
		if p[i] != "*" && p[i] != d[i] {
			return "", false
		}
	}
	return path.Join(d[:len(p)]...), true
}

// matches reports whether the import path is one of the list, or below one.
func matches(list []string, imported string) bool {
	return slices.ContainsFunc(list, func(l string) bool {
		if exact, ok := strings.CutPrefix(l, "="); ok {
			return imported == exact
		}
		return imported == l || strings.HasPrefix(imported, l+"/")
	})
}
