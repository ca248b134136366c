package project

import (
	"fmt"
	"strings"
	"testing"
)

func TestLoadIndexes(t *testing.T) {
	all := files{"v.sql": viewOf("gold.v", "bronze.orders") + "CREATE INDEX i ON gold.v (id) WITH (max_lag = '1s')"}
	for text, want := range map[string]string{
		"USE bronze; CREATE INDEX j ON orders (id)": "{gold.v i [id] 1s shop} {bronze.orders j [id] 0s shop}",
		"CREATE INDEX j ON gold.v (other)":          "x.sql:1:1: the table has no column other",
		"CREATE INDEX j ON gold.w (id)":             "nothing in the project writes gold.w",
		"CREATE INDEX I ON gold.v (id)":             "v.sql also declares the index",
		"CREATE INDEX j gold.v (id)":                "x.sql:1:16: ",
	} {
		all["x.sql"] = text
		p, err := load(t, "", all)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(p.indexes[0].Index, p.indexes[1].Index)
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}
