package wire

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
)

// declarations is the input of testdata/descriptors.py.
type declarations struct {
	Roots    map[string]string
	Messages map[string][]declaredField
	Enums    map[string][]string
}

type declaredField struct {
	Name, Type string
	Number     int
	Repeated   bool
}

func (d declarations) add(t reflect.Type) string {
	switch {
	case t.Kind() == reflect.Pointer || isRepeated(t):
		return d.add(t.Elem())
	case t.Kind() == reflect.Map:
		return d.add(entryOf(t).Type())
	case t.Kind() == reflect.Struct && d.Messages[t.String()] == nil:
		fields := []declaredField{}
		d.Messages[t.String()] = fields
		for i, n := range numbers(t) {
			if f := t.Field(i); n != 0 {
				repeated := isRepeated(f.Type) || f.Type.Kind() == reflect.Map
				fields = append(fields, declaredField{f.Name, d.add(f.Type), int(n), repeated})
			}
		}
		d.Messages[t.String()] = fields
	}
	return t.String()
}

// Each field and each constant has the name, number and type that it has in the pinned client.
func TestAgainstDescriptors(t *testing.T) {
	testenv.QuickPart(t, "pyspark")
	d := declarations{map[string]string{}, map[string][]declaredField{}, map[string][]string{}}
	for _, m := range []any{
		ExecutePlanRequest{}, ExecutePlanResponse{}, AnalyzePlanRequest{}, AnalyzePlanResponse{}, ConfigRequest{},
		ConfigResponse{}, ReattachExecuteRequest{}, ReleaseExecuteRequest{}, ReleaseExecuteResponse{},
		InterruptRequest{}, InterruptResponse{}, ReleaseSessionRequest{}, ReleaseSessionResponse{},
	} {
		d.Roots["spark.connect."+reflect.TypeOf(m).Name()] = d.add(reflect.TypeOf(m))
	}
	for name, message := range extensions {
		if strings.HasPrefix(name, "delta.") {
			d.Roots[name] = d.add(message)
		}
	}
	source, err := os.ReadFile("enums.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range regexp.MustCompile(`(\w+) (\w+) = iota \+ 1([\w\s]*)`).FindAllStringSubmatch(string(source), -1) {
		d.Enums["wire."+m[2]] = strings.Fields(m[1] + m[3])
	}
	type planted struct {
		Key   int32  `pb:"1"`
		Value string `pb:"3"`
	}
	d.Roots["spark.connect.KeyValue"] = d.add(reflect.TypeFor[planted]())
	const want = "wire.planted.Key has another type in spark.connect.KeyValue\n" +
		"wire.planted.Value has another number or name in spark.connect.KeyValue\n"

	python, err := exec.Command(filepath.Join(testenv.Root(t), "deploy/real/py.sh"), "pyspark").Output()
	if err != nil {
		testenv.Missing(t, "deploy/real/py.sh pyspark: %v", err)
	}
	input, err := json.Marshal(d)
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(strings.TrimSpace(string(python)), "testdata/descriptors.py")
	cmd.Stdin, cmd.Stderr = bytes.NewReader(input), t.Output()
	if got, err := cmd.Output(); err != nil || string(got) != want {
		t.Errorf("got %v and\n%swant only\n%s", err, got, want)
	}
}
