package jobs

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// The topic is compacted only for a while. The records that it loses are too far from its start for a plan to notice.
func TestAReplayThatLacksRecordsIsNotPublished(t *testing.T) {
	testenv.Part(t, "projects")
	p := newNumbersProject(t)
	p.Write("copy.yaml", numbersFlow)
	p.Write("a.sql", numbersTable+sumView)
	p.apply()
	client := must(kgo.NewClient(kgo.SeedBrokers(p.broker), kgo.ProducerBatchCompression(kgo.NoCompression())))(t)
	defer client.Close()
	sent := 0
	send := func(key, value string) {
		sent++
		rig.Check(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "n", Key: []byte(key), Value: []byte(value)}).FirstErr())
	}
	configure := func(name, value string) {
		must(kadm.NewClient(client).AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: name, Value: &value}}, "n"))(t)
	}
	send("large", `{"v": 0`+strings.Repeat(" ", 1<<19)+`}`)
	send("twice", `{"v": 1}`)
	send("twice", `{"v": 2}`)
	p.sums("3 3", "copy", "sum")
	p.prod("rebuild", "s.copy", "s.sum", "--yes")

	configure("segment.ms", "1000")
	configure("min.cleanable.dirty.ratio", "0")
	configure("cleanup.policy", "compact")
	testenv.Within(t, testenv.Patience, "the compaction", func() error {
		send(fmt.Sprint(sent), `{"v": 0}`) // so that segments are closed
		if out := p.prod("topic", "read", "n"); strings.Contains(out, `{"v": 1}`) || !strings.Contains(out, `{"v": 2}`) {
			return fmt.Errorf("the topic has %d bytes", len(out))
		}
		return nil
	})
	configure("cleanup.policy", "delete")

	for _, table := range []string{"s.sum", "s.copy", "s.copy"} { // the second try follows a job that has failed
		p.Refuses("records that were read before offset", "rebuild", table, "--yes", "--env", "prod")
	}
	p.sums("3 3", "copy", "sum")
	p.prod("rebuild", "s.copy", "s.sum", "--yes", "--lose-history", "s.copy,s.sum")
	p.sums("2 2", "copy", "sum")
}
