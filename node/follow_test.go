package node_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/node/follow"
	"github.com/weirstream/weir/project/sqljob"
)

func TestStateIsBounded(t *testing.T) {
	const query = `CREATE TABLE t (n BIGINT) WITH ('connector' = 'datagen', 'rows-per-second' = '100');
		SELECT n FROM t GROUP BY n HAVING count(*) < 0`
	job, err := sqljob.Compile(t.Context(), "query", []byte(query), sqljob.Options{Connectors: builtin.Connectors(),
		Lake: func(context.Context) (string, error) { return "", errors.New("no lake") }})
	if err != nil {
		t.Fatal(err)
	}
	err = follow.Run(t.Context(), job, follow.Options{Cluster: node.Options{Dir: t.TempDir()}, MaxState: 1})
	if err == nil || !strings.Contains(err.Error(), "the state of the query") {
		t.Errorf("got %v", err)
	}
}
