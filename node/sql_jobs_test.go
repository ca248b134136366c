package node

import (
	"context"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/sqljob"
)

func sqlPack(t *testing.T, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "shop.wj")
	job, err := sqljob.Compile(t.Context(), "shop.sql", []byte(text), sqljob.Options{Connectors: builtin.Connectors(), Lake: func(context.Context) (string, error) { return t.TempDir(), nil }})
	if err == nil {
		err = jobfile.Pack(job, path, "")
	}
	if err != nil {
		t.Fatal(err)
	}
	return path
}

const generatedView = "CREATE TABLE t (n BIGINT) WITH ('connector' = 'datagen'); CREATE MATERIALIZED VIEW silver.v AS SELECT n FROM t"

func TestAGoalSetsTheIntervalOfItsJob(t *testing.T) {
	testenv.Part(t, "faults")
	c, err := Start(t.Context(), Options{Dir: t.TempDir(), CheckpointInterval: 7 * time.Second, Log: testLog(t)})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for _, tt := range []struct {
		clause      string
		given, want time.Duration
	}{
		{"TARGET_LAG = '1 minute'", 0, 54 * time.Second},
		{"TARGET_LAG = '20 seconds'", 0, 18 * time.Second},
		{"TARGET_LAG = '30 seconds'", 3 * time.Second, 3 * time.Second},
		{"FRESHNESS = INTERVAL '30' SECOND", 0, 3 * time.Second},
		{"", 0, 7 * time.Second},
	} {
		r := RunRequest{Pack: sqlPack(t, strings.Replace(generatedView, " AS ", " "+tt.clause+" AS ", 1))}
		r.Options.Checkpoint.Interval = tt.given
		if _, err := c.Run(t.Context(), r); err != nil {
			t.Fatal(err)
		}
		testenv.Eventually(t, "the job to run", func() bool { return c.Jobs.Live("shop").Phase == fsm.Running })
		if j := c.Jobs.Live("shop"); j.Options.Checkpoint.Interval != tt.want || sqljob.Rebuilding(&j.Graph) != nil {
			t.Errorf("%q: the interval is %v, want %v and no rebuild", tt.clause, j.Options.Checkpoint.Interval, tt.want)
		}
	}
}
