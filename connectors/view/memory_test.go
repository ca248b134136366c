package view_test

import (
	"encoding/hex"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/jobmem"
)

// An appending view closes its files early when memory is short, and only then.
func TestAppendsUnderMemoryPressure(t *testing.T) {
	random, value := rand.NewChaCha8([32]byte{}), make([]byte, 512<<10)
	var facts []fact
	for k := range int64(13) {
		_, _ = random.Read(value) // it never fails
		facts = append(facts, fact{K: k + 1, V: hex.EncodeToString(value)})
	}
	for limit, early := range map[int64]bool{1 << 20: true, 1 << 30: false} {
		l := newLake(t)
		j := l.job("job", view.Declaration{})
		j.memory = jobmem.NewPool(jobmem.Limits{Job: limit}, "").Open(func(err error) { t.Error(err) }).Operator("out", 0)
		check(t, j.start())
		for _, f := range facts {
			j.write(batch[record.Row]{rows: []record.Row{f.row()}})
		}
		j.step()
		rows, _ := l.newest().NumRows()
		if files := l.newest().NumFiles(); files > 1 != early || rows != int64(len(facts)) || j.memory.Bytes() != 0 {
			t.Errorf("limit %d: %d rows in %d files, and %d bytes are still counted", limit, rows, files, j.memory.Bytes())
		}
	}
}

// A view that retracts counts the rows that it holds, until its writer is closed.
func TestEditsAreCounted(t *testing.T) {
	const size = 100 << 10
	j := newLake(t).job("job", view.Declaration{Retracts: true})
	j.memory = jobmem.NewPool(jobmem.Limits{}, "").Open(nil).Operator("out", 0)
	check(t, j.start())
	j.step(fact{K: 1, V: strings.Repeat("x", size)})
	held := j.memory.Bytes()
	j.stop()
	if held < size || j.memory.Bytes() != 0 {
		t.Errorf("%d bytes were counted, and %d still are", held, j.memory.Bytes())
	}
}
