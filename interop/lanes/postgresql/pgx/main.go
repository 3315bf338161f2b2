// Prints what pgx reads from the server at a URL. It encodes each parameter in the type that the server has inferred.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/jackc/pgx/v5"
)

func check[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func show(connection *pgx.Conn, text string, values ...any) {
	fmt.Println(check(connection.Prepare(context.Background(), "", text)).ParamOIDs)
	rows := check(connection.Query(context.Background(), text, values...))
	for rows.Next() {
		for at, value := range check(rows.Values()) {
			field := rows.FieldDescriptions()[at]
			fmt.Println(field.Name, field.DataTypeOID, string(check(json.Marshal(value))))
		}
	}
	check(0, rows.Err())
}

func main() {
	connection := check(pgx.Connect(context.Background(), os.Args[1]))
	show(connection, "SELECT * FROM items WHERE id = ANY ($1) AND (seen < $2 OR seen IS NULL) ORDER BY id LIMIT $3",
		[]int{1, 2, 3}, time.Date(2026, 3, 1, 10, 5, 0, 0, time.UTC), 5)
	show(connection, "SELECT customer, count, cents FROM totals WHERE customer = $1", "Ada")
	show(connection, "SELECT * FROM numbered WHERE id IN ($1, $2) ORDER BY id", 1, 4)
	show(connection, "SELECT *, cents + $1 AS more FROM orders WHERE is_paid = $2 AND customer LIKE $3 ORDER BY id", 0.25, true, "A%")
}
