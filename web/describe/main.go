// Command describe prints the OpenAPI description of the REST API, for make console.
package main

import (
	"log"
	"os"

	"github.com/weirstream/weir/web"
)

func main() {
	text, err := web.OpenAPI()
	if err == nil {
		_, err = os.Stdout.Write(text)
	}
	if err != nil {
		log.Fatal(err)
	}
}
