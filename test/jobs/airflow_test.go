package jobs

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/airflow/sdk"
	"github.com/weirstream/weir/schedule/bundle"
	"github.com/weirstream/weir/test/rig"
	"github.com/weirstream/weir/test/rig/cluster"
	"github.com/weirstream/weir/web"
)

var (
	rewrite   = flag.Bool("rewrite", false, "save what Airflow does as the recording")
	firstSeed = flag.Int("first-seed", 0, "the seed of the first DAG of TestStatesOfLiveAirflow")
	liveDAGs  = flag.Int("dags", dagCount, "the number of DAGs that the tests with Airflow run")
)

func runPython(t *testing.T, env []string, args ...string) {
	if os.Getenv("WEIR_AIRFLOW") == "" {
		testenv.Missing(t, "WEIR_AIRFLOW names no python with Airflow: deploy/real/py.sh airflow prints one")
	}
	cmd := exec.CommandContext(t.Context(), os.Getenv("WEIR_AIRFLOW"), args...)
	cmd.Env = append(os.Environ(), env...)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", args[0], err, out[max(0, len(out)-4000):])
	}
}

// generateDAGs writes random DAG files into a folder, and parses them.
func generateDAGs(t *testing.T, folder string, seed int) (files []string, dags []schedule.DAG) {
	runPython(t, nil, "testdata/generate.py", folder, fmt.Sprint(seed), fmt.Sprint(*liveDAGs))
	files, err := filepath.Glob(filepath.Join(folder, "*.py"))
	rig.Check(t, err)
	parsed, err := sdk.Parse(t.Context(), sdk.Options{Python: os.Getenv("WEIR_AIRFLOW"), Folder: folder}, files)
	rig.Check(t, err)
	for _, f := range parsed {
		rig.Check(t, f.Err)
		dags = append(dags, f.DAGs...)
	}
	if len(dags) != *liveDAGs {
		t.Fatalf("got %d DAGs, want %d", len(dags), *liveDAGs)
	}
	return files, dags
}

// The state machine agrees with the installed Airflow after every task.
func TestStatesOfLiveAirflow(t *testing.T) {
	testenv.Part(t, "airflow")
	folder, home := t.TempDir(), t.TempDir()
	files, dags := generateDAGs(t, folder, *firstSeed)
	output := filepath.Join(home, "states.jsonl")
	env := []string{"AIRFLOW_HOME=" + home, "AIRFLOW__CORE__DAGS_FOLDER=" + folder, "AIRFLOW__CORE__LOAD_EXAMPLES=False", "AIRFLOW__LOGGING__LOGGING_LEVEL=CRITICAL"}
	runPython(t, env, append([]string{"testdata/oracle.py", output}, files...)...)
	lines, err := os.ReadFile(output)
	rig.Check(t, err)
	all, decoder := make([]airflowRecording, len(dags)), json.NewDecoder(bytes.NewReader(lines))
	for i, d := range dags {
		rig.Check(t, decoder.Decode(&all[i]))
		d.SDK.Python = "python3"
		all[i].DAG = d
		if err := replayRecording(t, all[i]); err != nil {
			t.Error(err)
		}
	}
	if *rewrite {
		var packed bytes.Buffer
		z := gzip.NewWriter(&packed)
		rig.Check(t, json.NewEncoder(z).Encode(all))
		rig.Check(t, z.Close())
		rig.Check(t, os.WriteFile(recordingFile, packed.Bytes(), 0o644))
	}
}

// A cluster that parses the files and executes their tasks ends with the states that Airflow has recorded.
func TestStatesInACluster(t *testing.T) {
	testenv.Part(t, "airflow")
	folder, ctx := t.TempDir(), t.Context()
	_, dags := generateDAGs(t, folder, 0)
	client := startScheduler(t)
	listing, err := bundle.List(folder, bundle.Options{})
	rig.Check(t, err)
	packed, err := listing.Pack()
	rig.Check(t, err)
	rig.Check(t, client.UploadDAGBundle(ctx, packed.Hash, bytes.NewReader(packed.Archive)))
	for _, d := range dags {
		d.Bundle = packed.Hash
		rig.Check(t, client.SubmitDAG(ctx, d))
		_, err := client.StartRun(ctx, d.Name, api.RunRequest{})
		rig.Check(t, err)
	}
	for _, r := range readRecordings(t)[:len(dags)] {
		var ended api.Instances
		// All DAGs share two slots, so the first may be the last to end.
		testenv.Within(t, time.Hour, "the end of "+r.Name, func() error {
			ended, err = client.Instances(ctx, r.Name, api.InstanceQuery{States: []string{"success", "failed"}, AllTasks: true})
			rig.Check(t, err)
			if len(ended.Runs) == 0 {
				return errors.New("no run has ended")
			}
			return nil
		})
		states := map[string]string{"run": ended.Runs[0].Run.State}
		for _, x := range ended.Runs[0].Instances {
			states[instanceName(x.Task, x.MapIndex)] = x.State
		}
		if err := r.compare(states); err != nil {
			run, _ := client.Run(ctx, r.Name, "last")
			for _, task := range run.Tasks {
				if task.Reason != "" {
					t.Logf("%s: %s", instanceName(task.Name, task.Item-1), task.Reason)
				}
			}
			t.Error(err)
		}
	}
}

func startScheduler(t *testing.T) *api.Client {
	c := cluster.Start(t, node.Options{Lake: t.TempDir(), Slots: 2})
	handler := web.New(c.Cluster, web.Options{})
	c.Serve(handler)
	return web.Client(handler)
}
