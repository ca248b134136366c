package catalog

import (
	"encoding/json"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/deltalake"
)

func frozenRights(t *testing.T, name string) (*Rights, string) {
	t.Helper()
	text, err := os.ReadFile("testdata/" + name)
	if err != nil {
		t.Fatal(err)
	}
	r, err := rightsFile{path: name, text: text}.parse()
	if err != nil {
		t.Fatal(err)
	}
	return r, strings.TrimSpace(string(text))
}

// Both formats are kept whole, and released versions refuse the one that they would misread.
func TestRightsFormats(t *testing.T) {
	for name, readable := range map[string]bool{"rights-1.json": true, "rights-2.json": false} {
		r, want := frozenRights(t, name)
		got, err := r.encode()
		if err != nil || string(got) != want {
			t.Errorf("%s is written as %s, %v", name, got, err)
		}
		var released struct{ At time.Time }
		if err := json.Unmarshal(got, &released); (err == nil) != readable {
			t.Errorf("a released version reads %s: %v", name, err)
		}
	}
}

func TestDecide(t *testing.T) {
	r, _ := frozenRights(t, "rights-2.json")
	anna, member := Person{Name: "anna", ID: "token:1"}, Person{Name: "eve", ID: "user:2", Groups: []string{"eu"}}
	orders, people := OnTable("Silver", "ORDERS"), OnTable("silver", "people")
	view := func(created int64, text string) Person {
		return (&Entry{Database: "gold", Name: "v", Created: time.Unix(created, 0), View: &View{SQL: text}}).AsReader()
	}
	for _, tt := range []struct {
		name  string
		who   Person
		on    Object
		right Right
		want  bool
	}{
		{"a released token", Person{Name: "bob"}, orders, Select, true},
		{"the next holder of its name", Person{Name: "bob", ID: "token:3"}, orders, Select, false},
		{"the next holder of the owner's name", Person{Name: "olga", ID: "token:3"}, orders, Select, false},
		{"a granted table", anna, orders, Select, true},
		{"a renamed user", Person{Name: "ann", ID: anna.ID}, orders, Select, true},
		{"a name without its ID", Person{Name: "anna"}, orders, Select, false},
		{"another right", anna, orders, Modify, false},
		{"another table", anna, people, See, false},
		{"a deeper table", anna, OnTable("silver.old", "orders"), Select, false},
		{"all names in the database", anna, OnDatabase("silver"), See, false},
		{"the name of the database", anna, OnDatabase("silver"), Browse, true},
		{"a granted column", member, OnColumn(people, deltalake.Field{Name: "id"}), Select, true},
		{"another column", member, OnColumn(people, deltalake.Field{Name: "card"}), Select, false},
		{"all columns", member, people, Select, false},
		{"a user named like a group", Person{Name: "eu"}, people, See, false},
		{"a granted prefix", member, OnTopic("pay.in"), Select, true},
		{"a closed prefix", anna, OnTopic("pay.in"), Select, false},
		{"an open topic", anna, OnTopic("clicks"), Select, true},
		{"all topics, of which some are closed", anna, OnTopic("*"), Select, false},
		{"all topics, with every grant", member, OnTopic("*"), Select, true},
		{"a granted secret", anna, OnSecret("secret:pg"), Usage, true},
		{"a closed optional secret", member, OnSecret("secret:pg?"), Usage, false},
		{"a view", view(1, "select 1"), orders, Select, true},
		{"a replaced view", view(1, "select 2"), orders, Select, false},
		{"a copy of a view", view(2, "select 1"), orders, Select, false},
	} {
		if err := r.Decide(tt.who, tt.on, tt.right); (err == nil) != tt.want {
			t.Errorf("%s: got %v, want allowed = %v", tt.name, err, tt.want)
		}
	}
}

func TestDenialAdvisesTheSmallestGrant(t *testing.T) {
	r, _ := frozenRights(t, "rights-2.json")
	err := r.Decide(Person{Name: "zoe", ID: "token:9"}, OnTable("silver", "orders"), Select)
	if want := "GRANT SELECT ON TABLE silver.orders TO zoe"; err == nil || !strings.HasSuffix(err.Error(), want) {
		t.Errorf("got %v, want the advice %s", err, want)
	}
}
