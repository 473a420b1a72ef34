// Prints the key "greeting" with go-redis. Usage: go run ./url URL
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/redis/go-redis/v9"
)

func main() {
	options, err := redis.ParseURL(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	greeting, err := redis.NewClient(options).Get(context.Background(), "greeting").Result()
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(greeting)
}
