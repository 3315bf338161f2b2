// Runs the example that the first argument names, against ottla on this machine.
package main

import (
	"context"
	"log"
	"os"
)

var examples = map[string]func(context.Context) error{
	"produce": produce, "consume": consume, "transaction": transaction, "queue": queue, "schema": schema,
}

func main() {
	if len(os.Args) != 2 || examples[os.Args[1]] == nil {
		log.Fatal("name an example: produce, consume, transaction, queue or schema")
	}
	if err := examples[os.Args[1]](context.Background()); err != nil {
		log.Fatal(err)
	}
}
