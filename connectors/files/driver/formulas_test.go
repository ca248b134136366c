package driver

import (
	"reflect"
	"testing"
	"unsafe"
)

func TestSinkEscapesFormulas(t *testing.T) {
	type sale struct {
		Note, Other string
		Change      int64
	}
	row := sale{`=SUM(1,2)`, "@home", -5}
	for escape, want := range map[string]string{"false": `"=SUM(1,2)",@home,-5`, "true": `"'=SUM(1,2)",'@home,-5`} {
		s := newStage(t)
		env := s.env(0, 1, "path", t.TempDir(), "escape_formulas", escape)
		if err := (Sink{}).Check(env.Connector, nil); (err != nil) != (escape == "true") {
			t.Errorf("escape_formulas=%s with the format %s: %v", escape, env.Connector.Format, err)
		}
		env.Connector.Format, env.Elem = "csv", reflect.TypeOf(row)
		got, err := s.writer(env).(*writer).env.Value.Append(nil, unsafe.Pointer(&row))
		if string(got) != want || err != nil {
			t.Errorf("escape_formulas=%s: %s, %v; want %s", escape, got, err, want)
		}
	}
}
