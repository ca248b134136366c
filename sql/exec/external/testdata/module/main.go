// Module is a script that the tests make a WebAssembly module of. It does what a row says, and answers.
package main

import (
	"bufio"
	"os"
	"strconv"
	"strings"
)

func main() {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		parts := strings.Split(lines.Text(), `"`) // {"do":"read","with":"/model.txt"}
		do, says := parts[3], parts[7]
		switch do {
		case "env":
			says = strings.Join(os.Environ(), " ")
		case "read":
			text, err := os.ReadFile(says)
			if says = string(text); err != nil {
				says = err.Error()
			}
		case "write":
			says = strconv.FormatBool(os.WriteFile(says, nil, 0o600) == nil)
		case "grow":
			says = strconv.Itoa(len(make([]byte, 1<<30)))
		case "end":
			os.Stderr.WriteString("no model")
			os.Exit(3)
		case "hang":
			for { //nolint:staticcheck // it is to be killed
			}
		}
		os.Stdout.WriteString(`{"says":` + strconv.Quote(says) + "}\n")
	}
}
