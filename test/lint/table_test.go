package lint

import (
	"path"
	"slices"
	"strings"
)

const module = "github.com/weirstream/weir"

// A house is a folder of the table in the design: a package belongs to the house
// whose path is its longest prefix. It may import lower rows and itself.
type house struct {
	row  int
	path string // below the module; the last segment may be *, one house per folder

	// also are houses of its own row or a higher one that it may import.
	also []string

	// never are packages it must not import directly, nor those below them. A
	// leading = means that package alone, without those below.
	never []string

	// only, if not nil, are all packages outside std that it may import.
	only []string
}

// io are the packages that reach outside the process.
var io = []string{"=os", "os/exec", "=net", "net/http", "syscall", "io/ioutil", "database/sql", "log/syslog"}

// engine is what connectors and jobs do not see.
var engine = within("state", "checkpoint", "cluster", "actors", "jobmanager", "taskmanager", "internal/control")

var houses = []house{
	{row: 0, path: "dataflow", only: []string{}, never: io},
	{row: 0, path: "deltalake/internal/plainjson", only: []string{}},
	{row: 0, path: "deltalake/column/spark", also: []string{"deltalake/column"}, only: append(within("deltalake/column"), "golang.org/x/text/cases", "golang.org/x/text/language"), never: io},
	{row: 0, path: "deltalake/column", also: []string{"deltalake/internal/plainjson"}, only: append(within("deltalake/internal/plainjson"), "github.com/parquet-go/parquet-go/variant")},
	{row: 0, path: "internal/syntax", only: []string{}, never: io},
	{row: 0, path: "deltalake/expr", also: []string{"deltalake/column", "deltalake/column/spark", "internal/syntax"}, only: within("deltalake/column", "deltalake/column/spark", "internal/syntax")},
	{row: 0, path: "deltalake/internal/parquet", also: []string{"deltalake/column", "deltalake/expr", "deltalake/internal/plainjson"}, never: within("dataflow", "internal")},
	{row: 0, path: "internal/background", also: []string{"internal/clock"}, only: within("internal/clock")},
	{row: 0, path: "internal/busy", only: []string{}},
	{row: 0, path: "formats/cell", never: io},
	{row: 0, path: "internal/child", only: []string{}},
	{row: 0, path: "internal/clock", only: []string{}},
	{row: 0, path: "internal/conns", also: []string{"internal/clock"}, only: within("internal/clock")},
	{row: 0, path: "internal/duration", only: []string{}, never: io},
	{row: 0, path: "internal/failpoint", only: []string{}},
	{row: 0, path: "internal/flink", only: []string{}},
	{row: 0, path: "internal/flink/flinktest", also: []string{"internal/flink", "internal/testenv"}, only: within("internal/flink", "internal/testenv")},
	{row: 0, path: "internal/health", also: []string{"internal/conns"}, only: within("internal/conns")},
	{row: 0, path: "internal/inbox", only: []string{}},
	{row: 0, path: "internal/calendar", only: []string{}},
	{row: 0, path: "test/lint", only: []string{}},
	{row: 0, path: "test/manual", only: []string{}},
	{row: 0, path: "internal/objstore", also: []string{"internal/thin"}},
	{row: 0, path: "internal/queue", only: []string{}, never: io},
	{row: 0, path: "internal/reload", only: []string{}},
	{row: 0, path: "internal/secret", also: []string{"internal/failpoint", "internal/syntax"}, only: within("internal/failpoint", "internal/secret", "internal/syntax")},
	{row: 0, path: "formats/sheet", only: []string{"github.com/xuri/excelize/v2", "golang.org/x/text/encoding/htmlindex"}},
	{row: 0, path: "internal/testenv", only: []string{}},
	{row: 0, path: "internal/thin", also: []string{"internal/clock"}, only: within("internal/clock")},
	{row: 0, path: "internal/webclient", only: []string{}},
	{row: 0, path: "formats/xmlrows", only: []string{"golang.org/x/text/encoding/htmlindex"}},
	{row: 1, path: "stream/spi", only: within("dataflow")},
	{row: 1, path: "internal/joblog"},
	{row: 1, path: "internal/jobsettings", only: []string{}},
	{row: 1, path: "internal/ftp", never: within("dataflow")},
	{row: 1, path: "internal/sftp", never: within("dataflow")},
	{row: 1, path: "internal/landing"},
	{row: 1, path: "formats/textfile"},
	{row: 1, path: "connectors/webrequest", also: []string{"formats/textfile"}},
	{row: 1, path: "internal/yamlfile", only: append(within("dataflow"), "go.yaml.in/yaml/v3")},
	{row: 1, path: "deltalake/parquetfile", only: within("deltalake/column", "deltalake/internal/parquet")},
	{row: 1, path: "deltalake", never: within("dataflow", "internal", "stream", "connectors")},
	{row: 1, path: "internal/control", only: within("dataflow")},
	{row: 1, path: "internal/control/remote", also: []string{"internal/control"}, only: within("dataflow", "internal/clock", "internal/control", "internal/failpoint", "internal/queue")},
	{row: 2, path: "stream/internal/kernel", only: within("dataflow", "stream/spi"), never: io},
	{row: 2, path: "formats/codec", also: []string{"formats/record"}},
	{row: 2, path: "broker", never: append(within("stream", "connectors"), engine...)},
	{row: 2, path: "formats/record", only: within("dataflow", "deltalake/column"), never: io},
	{row: 2, path: "internal/objstore/s3"},
	{row: 2, path: "internal/objstore/gcs"},
	{row: 2, path: "internal/objstore/hdfs"},
	{row: 2, path: "internal/objstore/azure"},
	{row: 2, path: "internal/objstore/stores", also: []string{"internal/objstore/s3", "internal/objstore/gcs", "internal/objstore/hdfs", "internal/objstore/azure"}},
	{row: 3, path: "deltalake/cloud"},
	{row: 3, path: "formats/infer", never: io},
	{row: 3, path: "formats/transcode"},
	{row: 3, path: "connectors/seal", also: []string{"deltalake/cloud"}, only: within("deltalake", "deltalake/cloud")},
	{row: 3, path: "stream", only: within("dataflow", "internal/duration", "stream/spi", "stream/internal/kernel")},
	{row: 3, path: "state"},
	{row: 3, path: "checkpoint", never: []string{"github.com/cockroachdb/pebble/v2"}},
	{row: 3, path: "checkpoint/savepoint", also: []string{"checkpoint"}},
	{row: 3, path: "cluster"},
	{row: 3, path: "actors", never: append(within("=stream"), "github.com/hashicorp/raft", "github.com/hashicorp/memberlist", "github.com/cockroachdb/pebble/v2")},
	{row: 4, path: "stream/pattern", only: within("stream")},
	{row: 3, path: "connectors/spec", also: []string{"stream"}, only: within("dataflow", "deltalake/column", "formats/codec", "internal/duration", "formats/record", "stream", "stream/spi"), never: io},
	{row: 4, path: "connectors/scan", only: within("connectors/spec", "dataflow", "deltalake/column", "formats/codec", "formats/record", "stream"), never: io},
	{row: 4, path: "connectors/internal", never: engine},
	{row: 4, path: "connectors/internal/located", also: []string{"connectors/files"}, never: engine}, // whose Line tells where a record stands
	{row: 4, path: "connectors/internal/taken", also: []string{"connectors/http", "connectors/internal"}, never: engine},
	{row: 4, path: "connectors/internal/changes", also: []string{"connectors/files", "connectors/internal", "connectors/internal/located"}, never: engine},
	{row: 4, path: "connectors/internal/upsert", also: []string{"connectors/internal", "connectors/internal/changes"}, never: engine},
	{row: 4, path: "connectors/view", only: append(within("deltalake/column", "formats/record", "stream", "stream/spi"), "github.com/cespare/xxhash/v2"), never: io},
	{row: 4, path: "connectors/view/driver", also: []string{"connectors/view", "connectors/delta/driver", "connectors/internal"}, never: append(within("=stream"), engine...)},
	{row: 4, path: "connectors/flume/driver", also: []string{"connectors/flume", "connectors/socket", "connectors/kafka/driver", "connectors/internal", "connectors/internal/taken"}, never: append(within("=stream"), engine...)},
	{row: 4, path: "connectors/*", also: []string{"connectors/internal"}, only: within("dataflow", "stream", "stream/spi", "connectors/internal"), never: engine},
	{row: 4, path: "connectors/*/driver", also: []string{"connectors/*", "connectors/internal", "connectors/internal/located", "connectors/internal/taken", "connectors/internal/changes", "connectors/internal/upsert"}, never: append(within("=stream"), engine...)},
	{row: 4, path: "jobmanager", also: []string{"jobmanager/fsm", "jobmanager/job", "jobmanager/journal"}, never: within("=stream", "actors")},
	{row: 4, path: "jobmanager/fsm", only: within("dataflow", "checkpoint")},
	{row: 4, path: "jobmanager/job", also: []string{"jobmanager/fsm"}, only: within("dataflow", "checkpoint", "internal/control", "internal/failpoint", "jobmanager/fsm", "stream/spi")},
	{row: 4, path: "jobmanager/journal", also: []string{"jobmanager/fsm"}, only: append(within("dataflow", "checkpoint", "internal/objstore", "internal/failpoint", "jobmanager/fsm"), "golang.org/x/sync/semaphore")},
	{row: 4, path: "taskmanager", also: []string{"taskmanager/attempt", "taskmanager/exchange", "taskmanager/process"}, never: within("=stream")},
	{row: 4, path: "taskmanager/attempt", only: within("dataflow", "checkpoint", "internal/control")},
	{row: 4, path: "taskmanager/exchange", never: within("=stream", "state", "checkpoint", "internal/control")},
	{row: 4, path: "taskmanager/process", never: within("=stream", "state", "checkpoint", "actors")},
	{row: 5, path: "formats/intake", never: engine},
	{row: 5, path: "taskmanager/pack"},
	{row: 5, path: "connectors/failover", never: engine},
	{row: 5, path: "node/statetable", also: []string{"api"}},
	{row: 5, path: "connectors/builtin"},
	{row: 4, path: "catalog", never: engine},
	{row: 5, path: "sql", also: []string{"sql/dialect", "sql/ducksql", "sql/ducksql/callback", "sql/replay", "sql/streaming", "sql/udf"}, never: engine},
	{row: 6, path: "sql/replay", also: []string{"project/browse", "sql/exec"}, never: append(within("=sql"), engine...)},
	{row: 5, path: "sql/ducksql", also: []string{"sql/dialect", "sql/udf"}, never: append(within("=sql"), append(io, "github.com/duckdb")...)},
	{row: 5, path: "sql/ducksql/callback", also: []string{"sql/ducksql"}, never: within("=sql")},
	{row: 5, path: "schedule", never: engine},
	{row: 2, path: "sql/plan", also: []string{"formats/record"}, never: append(within("stream"), io...)},
	{row: 3, path: "sql/optimize", never: append(within("stream"), io...)},
	{row: 5, path: "sql/dialect", never: append(within("=sql"), io...)},
	{row: 5, path: "sql/streaming", also: []string{"sql/dialect", "sql/udf"}, never: append(within("=sql"), engine...)},
	{row: 5, path: "sql/udf", also: []string{"sql/dialect"}, never: append(within("=sql"), engine...)},
	{row: 5, path: "project/python", also: []string{"project/config", "schedule", "sql/udf"}, never: append(within("=sql"), engine...)},
	{row: 5, path: "node/supervisor", also: []string{"api", "schedule"}, never: within("state", "checkpoint", "cluster", "actors", "jobmanager")},
	{row: 6, path: "sql/exec", never: engine},
	{row: 6, path: "flow", also: []string{"sql/exec"}, never: engine},
	{row: 6, path: "flow/from", also: []string{"flow"}, never: engine},
	{row: 4, path: "deltalake/functions", only: append(within("deltalake/column", "deltalake/column/spark", "deltalake/expr", "internal/clock"), "github.com/cespare/xxhash/v2", "github.com/dlclark/regexp2", "golang.org/x/text/cases", "golang.org/x/text/language"), never: io},
	{row: 4, path: "flow/nifi", also: []string{"deltalake/functions"}, never: io},
	{row: 6, path: "project/sqljob", also: []string{"flow", "sql/exec"}, never: engine},
	{row: 6, path: "project/jobfile", also: []string{"flow", "sql/exec", "project/sqljob"}, never: engine},
	{row: 6, path: "node", also: []string{"flow", "project/jobfile", "project/lineage", "project/openlineage", "sql/exec", "project/sqljob", "project/browse", "node/projects", "node/status", "node/steps", "node/trends"}},
	{row: 6, path: "node/projects", only: within("api", "internal/clock", "internal/objstore")},
	{row: 6, path: "node/status", also: []string{"project/browse", "node/steps", "project/lineage"}, never: within("=node")},
	{row: 6, path: "node/trends", also: []string{"node/steps"}, never: within("=node")},
	{row: 6, path: "node/steps", also: []string{"project/jobfile", "project/lineage", "sql/exec", "project/sqljob"}, never: within("=node")},
	{row: 6, path: "local", also: []string{"node"}, only: within("node", "checkpoint", "dataflow", "internal/duration", "jobmanager", "jobmanager/fsm")},
	{row: 6, path: "test/minicluster"},
	{row: 5, path: "api", also: []string{"schedule"}, only: within("checkpoint", "dataflow", "internal/clock", "internal/webclient", "jobmanager", "jobmanager/fsm", "schedule", "schedule/book")},
	{row: 5, path: "project/config", also: []string{"schedule"}, only: append(within("dataflow", "internal/yamlfile", "schedule"), "go.yaml.in/yaml/v3")},
	{row: 6, path: "project/lineage", also: []string{"sql/exec", "flow", "project/jobfile", "project/sqljob"}, never: engine},
	{row: 6, path: "project/openlineage", also: []string{"project/lineage"}},
	{row: 6, path: "project/rebuild", also: []string{"project/lineage"}, only: within("api", "project/lineage")},
	{row: 6, path: "project/rebuild/drive", also: []string{"project/lineage", "project/rebuild", "sql/exec", "project/sqljob"}},
	{row: 7, path: "project"},
	{row: 6, path: "project/browse", never: engine},
	{row: 7, path: "project/deadletter"},
	{row: 7, path: "web", also: []string{"project/deadletter", "project", "project/preview", "web/isolate", "web/provision"}},
	{row: 7, path: "web/isolate", also: []string{"project/preview", "node/follow"}, never: within("=web")},
	{row: 7, path: "node/follow"},
	{row: 7, path: "project/preview", also: []string{"flow/flowtest", "stream/streamtest"}, never: engine},
	{row: 7, path: "web/provision", never: within("=web", "node")},
	{row: 5, path: "node/peer", also: []string{"api"}},
	{row: 7, path: "stream/streamtest"},
	{row: 7, path: "flow/flowtest", also: []string{"stream/streamtest"}, never: engine},
	{row: 7, path: "examples", also: []string{"stream/streamtest"}, never: engine},
	{row: 8, path: "bench"},
	{row: 8, path: "test/faults", never: engine},
	{row: 8, path: "test/formats"},
	{row: 8, path: "test/lakehouse", never: engine},
	{row: 8, path: "test/projects", only: []string{}},
	{row: 8, path: "test/sqljobs", only: []string{}},
	{row: 8, path: "test/python", only: []string{}},
	{row: 8, path: "test/airflowstates", only: []string{}},
	{row: 8, path: "test/views", only: []string{}},
	{row: 9, path: "cmd", never: []string{"github.com/danielgtaylor/huma/v2"}},
	{row: 9, path: "deploy"},
}

// ignored are folders without code of the product.
var ignored = []string{"internal/deps"}

// tier1 are the packages that simulation runs a million times from a seed: no
// goroutine, clock, randomness or I/O, and no output in the order of a map.
var tier1 = []string{"stream/internal/kernel", "checkpoint", "actors/subtask", "actors/channel", "jobmanager/fsm", "jobmanager/job", "taskmanager/attempt", "cluster/lease"}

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
var initUsers = map[string]string{}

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

// houseOf returns the house of the package at dir (below the module), and the
// folder that the house is for it: connectors/kafka for connectors/*.
func houseOf(dir string) (h house, folder string, ok bool) {
	best := 0
	for _, c := range houses {
		if f, ok := covers(c.path, dir); ok && strings.Count(c.path, "/")+1 >= best {
			// A house named in full wins over one with a star.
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
