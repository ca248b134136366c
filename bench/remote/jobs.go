package remote

import (
	"fmt"
	"regexp"

	"github.com/weirstream/weir/bench/mainjob"
	"github.com/weirstream/weir/bench/nexmark"
	"github.com/weirstream/weir/stream"
)

// Pack is the name under which the nodes of a cluster know Build.
const Pack = "weir-bench"

// The workloads beside the queries of Nexmark.
const (
	mainJob    = "mainjob"
	latencyJob = "latency"
)

const namePrefix = "weir_bench_"

var runName = regexp.MustCompile(`^` + namePrefix + `[0-9a-f]{12}$`)

// Build builds the job that the parameter workload names. Anybody who may submit jobs can call it, even on a cluster that
// takes only signed packs. So it reads and writes nothing but the topics and the table of a run.
func Build(g *stream.Graph) error {
	workload, name := stream.Param(g, "workload", ""), stream.Param(g, "run", "")
	if !runName.MatchString(name) || stream.Param(g, "answer", "") != "" { // Nexmark would write files there
		return fmt.Errorf("the job %s is only for weir bench --job-manager", Pack)
	}
	switch workload {
	case mainJob:
		return mainjob.TopicToTable(g, name+"_in", name+"/tallies")
	case latencyJob:
		return mainjob.TopicToTopic(g, name+"_paced", name+"_out")
	}
	q, err := nexmark.QueryNamed(workload)
	if err != nil {
		return err
	}
	if stream.Param(g, "sql", false) {
		return q.BuildSQL(g)
	}
	return q.Build(g)
}
