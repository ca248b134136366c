package jobs

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// Confluent's Python client writes random values of random schemas, and adds fields halfway. delta-rs finds the same
// values in the tables, with and without declared fields, and the client reads what a flow writes as Avro.
func TestRealClients(t *testing.T) {
	testenv.Part(t, "kafka")
	registry := testenv.Server(t, "registry", "WEIR_REGISTRY")
	python, err := exec.CommandContext(t.Context(), filepath.Join(testenv.Root(t), "deploy/real/py.sh"), "formats").Output()
	if err != nil {
		testenv.Missing(t, "confluent-kafka cannot be installed: %v", err)
	}
	var topics, copies []string
	for seed := range 20 {
		topics = append(topics, fmt.Sprint("avro_", seed), fmt.Sprint("protobuf_", seed), fmt.Sprint("json-schema_", seed))
		copies = append(copies, fmt.Sprint("copy-avro_", seed))
	}
	w := newWorld(t, append(copies, topics...)...)
	w.Registry = registry
	clients := func(command string) {
		args := append([]string{"testdata/clients.py", command, w.Addr, registry, w.Lake}, topics...)
		out, err := exec.CommandContext(t.Context(), strings.TrimSpace(string(python)), args...).CombinedOutput()
		t.Logf("%s", out)
		rig.Check(t, err)
	}
	clients("write")
	for _, topic := range topics {
		format, _, _ := strings.Cut(topic, "_")
		w.StartText("f.yaml", fmt.Sprintf("flow: %s\nsource: {kafka: {topic: %[1]s, format: %s, until_end: true}}\nsink: {delta: {table: %[1]s, new_fields: columns}}", topic, format))
		w.Finish()
		sinks := "{delta: declared-" + topic + "}"
		if format == "avro" {
			sinks += ", copy: {kafka: {format: avro, guarantee: at_least_once, topic: copy-" + topic + "}}"
		}
		w.StartText("f.yaml", declaredFlow(topic, weirInfer(t, "", "--kafka", w.Addr, "--registry", registry, "--topic", topic), sinks))
		w.Finish()
	}
	clients("check")
}
