package driver

import (
	"errors"
	"maps"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirstream/weir/stream/spi"
)

// A second cluster is refused before it fences anything. It takes over only with a checkpoint, once the first has stopped.
func TestASecondClusterIsRefused(t *testing.T) {
	everyKafka(t, func(t *testing.T, brokers []string, _ bool) {
		r := newSinkRun(t, brokers)
		other := unique("staging")
		makeTopic(t, client(t, brokers), other, 1)
		in := func(store, topic string) spi.Env {
			env := r.env
			env.Settings, env.Connector.Options = maps.Clone(env.Settings), maps.Clone(env.Connector.Options)
			env.Settings["cluster.store"], env.Connector.Options["topic"] = store, topic
			return env
		}
		refused := func(what string, env spi.Env, restored map[int][]byte) {
			t.Helper()
			_, err := Sink{}.OpenWriter(t.Context(), env, restored)
			if !errors.Is(err, spi.ErrStop) || !strings.Contains(err.Error(), "of another cluster") {
				t.Fatalf("%s: got %v, want a refusal", what, err)
			}
		}
		checkpoint := map[int][]byte{0: []byte(`{}`)}
		r.env = in("production", r.topic)
		r.restart()
		r.prepare()
		refused("the same topic", in("staging", r.topic), nil)
		refused("another topic", in("staging", other), nil)
		if !testing.Short() { // it waits for a heartbeat
			refused("a savepoint of a running job", in("staging", r.topic), checkpoint)
		}
		r.finish(1)
		r.wantRows(10)

		r.w.Close()
		refused("a start from scratch beside a stopped job", in("staging", r.topic), nil)
		openWriter(t, in("staging", r.topic), checkpoint).Close()
		refused("the first cluster from scratch", in("production", r.topic), nil)
		if _, err := kadm.NewClient(client(t, brokers)).DeleteGroup(t.Context(), r.topic+"/owner"); err != nil {
			t.Fatal(err)
		}
		r.restart()
	})
}
