package lineage

import (
	"testing"

	"github.com/weirstream/weir/connectors/spec"
)

func TestATableHasOneName(t *testing.T) {
	for want, spellings := range map[string][]string{
		"gold.carts":                      {"gold/carts", "Gold.CARTS", "gold/carts/", "./gold/carts", "`gold`.\"carts\""},
		"carts":                           {"default.carts", "MAIN.Carts"},
		"gold/v1.2":                       {"Gold/v1.2/"},
		"/data/Carts":                     {"/data//Carts/", "file:///data/Carts"},
		"s3://shop/Carts":                 {"s3://key:secret@shop/Carts/", "s3://shop/Carts?token=secret", "s3://key:se/c?ret@shop/Carts?a=b"},
		"abfss://lake@shop.example/carts": {"abfss://lake@shop.example/carts?sig=secret"},
	} {
		for _, name := range append(spellings, want) {
			if got := Table(name); got.String() != want || Parse(name) != got {
				t.Errorf("%s is %s, and parsed %s; want %s", name, got, Parse(name), want)
			}
		}
	}
}

func TestDatasetsHaveNoCredentialsAndCanBeParsed(t *testing.T) {
	for want, d := range map[string]spec.Dataset{
		"topic:orders":                          {Kind: spec.Topic, Name: "orders", Connection: "default"},
		"topic:Orders@eu":                       {Kind: spec.Topic, Name: "Orders", Connection: "eu"},
		"topic_pattern:orders.*":                {Kind: spec.TopicPattern, Name: "orders.*"},
		"keys:a@b:{sku}@redis://cache:6379/0":   {Kind: "keys", Name: "a@b:{sku}", Connection: "redis://me:secret@cache:6379/0?password=secret"},
		"address:https://hooks.example":         {Kind: spec.Address, Name: "https://me:secret@hooks.example/T1/secret?key=secret"},
		"address:http://[::1]:80":               {Kind: spec.Address, Name: "http://[::1]:80#secret@x"},
		"address::5140":                         {Kind: spec.Address, Name: ":5140"},
		"files:/var/till@1/*.log":               {Kind: spec.Files, Name: "/var/till@1/*.log"},
		"files:sftp://files.example:22/landing": {Kind: spec.Files, Name: "sftp://me:p@ss@files.example:22/landing/"},
	} {
		if got := Dataset(d); got.String() != want || Parse(want) != got {
			t.Errorf("%v is %s, and %s is parsed as %#v", d, got, want, Parse(want))
		}
	}
}
