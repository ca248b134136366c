package outbox

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"reflect"
	"strings"
	"testing"

	"github.com/weirstream/weir/connectors/internal/batchtest"
	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/stream/spi"
)

// A row that cannot be JSON is left out, and the rows around it are sent. The job's hook hears of it, and of those that the
// system refuses.
func TestRefusedWithinBatch(t *testing.T) {
	text, err := jsoncodec.New(reflect.TypeFor[float64]())
	if err != nil {
		t.Fatal(err)
	}
	env := spi.Env{
		Pipeline: "p", Operator: "out", Parallelism: 1, Elem: reflect.TypeFor[float64](), Value: text, Settings: map[string]string{"lake.root": t.TempDir()}, Log: slog.New(slog.DiscardHandler),
		Connector: dataflow.Connector{Options: map[string]string{spi.BadRecordsOption: string(spi.BadDrop)}}, Wake: func() {}, Count: func(string, int64) {},
	}
	var told []string
	env.Hooks = []spi.Hook{{Name: "dropped", Dropped: func(n int, why error) { told = append(told, fmt.Sprint(n, " ", why)) }}}
	o, err := option.Read("sink", option.Outbox(10), nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	w, err := Open(t.Context(), nil, "sink", "shop", env, o)
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	if n, err := w.Write(&batchtest.Batch[float64]{Values: []float64{math.NaN(), 1, math.NaN(), 2}}, 0); n != 4 || err != nil {
		t.Fatal(n, err)
	}
	if got := string(w.body); got != "[1,2" || w.rows != 2 {
		t.Errorf("%d rows wait: %s", w.rows, got)
	}
	no := NewRefused(env)
	no.Add(0, errors.New("too long"))
	no.Add(1, errors.New("too short"))
	if err := no.Err(); err != nil || len(told) != 3 || !strings.Contains(told[0], "1 ") || told[2] != "2 too long" {
		t.Errorf("%v, told of %q", err, told)
	}
}
