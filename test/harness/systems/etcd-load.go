// Runs the benchmark's callers with etcd's official client. See etcd-go.ts for the other side.
//
// The argument is a task in JSON. The program prints a sample when the callers have started, one for each line of
// input, and a last one after the input has closed and the callers have stopped. Any failed call is fatal.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"log"
	"math/rand"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/clientv3"
)

type document struct {
	N    int64 `json:"n"`
	Rows []struct {
		ID    int    `json:"id"`
		Name  string `json:"name"`
		Price int    `json:"price"`
		OK    bool   `json:"ok"`
	} `json:"rows"`
}

var task struct {
	Address, Prefix, Workload string
	// The value that contains the number 0: either a string or a document.
	Text     string
	Document *document
	// This process runs the callers Index, Index + Of, and so on.
	Keys, Callers, Index, Of int
	Rate                     float64
	LastNumber               int64
}

// These constants match ledger.ts and keys.ts.
const nothing, unread, digits = -1, -2, 12

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func valueOf(number int64) string {
	if task.Document == nil {
		return fmt.Sprintf("%s%0*d", task.Text[:len(task.Text)-digits], digits, number)
	}
	return string(must(json.Marshal(document{number, task.Document.Rows})))
}

func numberOf(value []byte) int64 {
	if task.Document == nil {
		return must(strconv.ParseInt(string(value[len(value)-digits:]), 10, 64))
	}
	var parsed document
	check(json.Unmarshal(value, &parsed))
	return parsed.N
}

// Performs one operation like EtcdCallers does.
func perform(client *clientv3.Client, name string, number int64) (revision, read, written int64) {
	ctx := context.Background()
	switch task.Workload {
	case "put":
		return must(client.Put(ctx, name, valueOf(number))).Header.Revision, unread, number
	case "rmw":
		response := must(client.Put(ctx, name, valueOf(number), clientv3.WithPrevKV()))
		return response.Header.Revision, numberOf(response.PrevKv.Value), number
	}
	found := must(client.Get(ctx, name))
	read = numberOf(found.Kvs[0].Value)
	if task.Workload == "read" {
		return found.Header.Revision, read, nothing
	}
	unchanged := clientv3.Compare(clientv3.ModRevision(name), "=", found.Kvs[0].ModRevision)
	response := must(client.Txn(ctx).If(unchanged).Then(clientv3.OpPut(name, valueOf(read+1))).Commit())
	if !response.Succeeded {
		log.Fatalf("%s has changed", name)
	}
	return response.Header.Revision, read, read + 1
}

func main() {
	check(json.Unmarshal([]byte(os.Args[1]), &task))
	client := must(clientv3.New(clientv3.Config{Endpoints: []string{task.Address}}))
	// Connect before the first call is timed.
	must(client.Get(context.Background(), task.Prefix))

	var lock sync.Mutex
	var running sync.WaitGroup
	var isStopping atomic.Bool
	var turns <-chan time.Time
	if task.Rate > 0 {
		turns = time.Tick(time.Duration(float64(time.Second) / task.Rate))
	}
	latenciesMs, operations := []float64{}, []int64{}
	call := func(caller int) {
		defer running.Done()
		for !isStopping.Load() {
			if turns != nil {
				<-turns
			}
			started := time.Now()
			key := caller + task.Callers*rand.Intn((task.Keys-caller+task.Callers-1)/task.Callers)
			id := atomic.AddInt64(&task.LastNumber, 1)*int64(task.Of) + int64(task.Index)
			revision, read, written := perform(client, task.Prefix+strconv.Itoa(key), id)
			lock.Lock()
			latenciesMs = append(latenciesMs, time.Since(started).Seconds()*1000)
			operations = append(operations, revision, id, int64(key), read, written)
			lock.Unlock()
		}
	}
	report := func(operations []int64) {
		lock.Lock()
		defer lock.Unlock()
		check(json.NewEncoder(os.Stdout).Encode(map[string]any{"latenciesMs": latenciesMs, "operations": operations}))
		latenciesMs = latenciesMs[:0]
	}

	report([]int64{})
	for caller := task.Index; caller < task.Callers; caller += task.Of {
		running.Add(1)
		go call(caller)
	}
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		report([]int64{})
	}
	isStopping.Store(true)
	running.Wait()
	report(operations)
}
