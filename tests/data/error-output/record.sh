#!/bin/bash
# Runs small programs that fail, and stores what each one prints (both streams) in NAME.txt beside this file.
# Usage: record.sh [python java node go rust shell psql dbt]. psql needs a server, which PGHOST and PGUSER select.
here=$(cd "$(dirname "$0")" && pwd)
python=$(python3 -c 'import sys; print(sys.base_prefix)')
work=$(mktemp -d)
trap 'rm -r "$work"' EXIT
cd "$work" || exit 1

# record NAME FILE COMMAND: writes standard input to FILE, and runs the command.
record() {
  cat > "$2"
  sh -c "$3" 2>&1 < /dev/null | sed -e "s|$work|/srv/jobs|g" -e "s|$python|/usr|g" > "$here/$1.txt"
}

record_python() {
  record python-key job.py 'python3 job.py' <<'EOF'
def total(row):
    return row["price"] * row["quantity"]
total({"price": 3})
EOF
  record python-chained job.py 'python3 job.py' <<'EOF'
try:
    open("orders.csv")
except OSError as error:
    raise RuntimeError("the export of orders is missing") from error
EOF
  record python-group job.py 'python3 job.py' <<'EOF'
import asyncio
async def load(table):
    raise ValueError(f"{table} has no primary key")
async def main():
    async with asyncio.TaskGroup() as group:
        group.create_task(load("orders"))
asyncio.run(main())
EOF
  record python-warnings job.py 'python3 job.py' <<'EOF'
import atexit, warnings
class Connection:
    def __del__(self):
        raise OSError("the socket is already closed")
connection = Connection()
atexit.register(lambda: warnings.warn("could not flush the metrics"))
warnings.warn("the option --fast is deprecated", DeprecationWarning)
1 / 0
EOF
  record python-lines job.py 'python3 job.py' <<'EOF'
class UndefinedTable(Exception):
    pass
raise UndefinedTable('relation "orders" does not exist\nLINE 1: select * from orders\n                      ^')
EOF
  record python-syntax job.py 'python3 job.py' <<'EOF'
print("rows:" 3)
EOF
  record python-logging job.py 'python3 job.py' <<'EOF'
import logging, sys
logging.basicConfig(level="INFO", format="%(asctime)s %(levelname)s %(message)s")
try:
    int("n/a")
except ValueError:
    logging.exception("the import stopped")
logging.info("closed the connection with 0 errors")
logging.error("Import failed")
sys.exit(1)
EOF
  record python-exit job.py 'python3 -u job.py' <<'EOF'
import sys, warnings
warnings.warn("could not read the cache")
print("checking 3 partitions")
sys.exit("the partition for today is empty")
EOF
}

record_java() {
  record java-cause Job.java 'java Job.java' <<'EOF'
public class Job {
    public static void main(String[] arguments) {
        try {
            Integer.parseInt("n/a");
        } catch (NumberFormatException error) {
            error.addSuppressed(new IllegalStateException("the reader is closed"));
            throw new RuntimeException("the import stopped", error);
        }
    }
}
EOF
  record java-deep Job.java 'java -XX:MaxJavaStackTraceDepth=60 Job.java' <<'EOF'
public class Job {
    static void visit(int depth) {
        if (depth == 50) throw new IllegalStateException("the account tree has a cycle");
        visit(depth + 1);
    }
    public static void main(String[] arguments) { visit(0); }
}
EOF
}

record_node() {
  record node-type job.js 'node job.js' <<'EOF'
const order = {}
console.log(order.customer.name)
EOF
  record node-file job.js 'node job.js' <<'EOF'
require('fs').promises.readFile('orders.csv')
EOF
  record node-cause job.js 'node job.js' <<'EOF'
throw new Error('the import stopped', { cause: new RangeError('the batch has 0 rows') })
EOF
  record node-module job.js 'node job.js' <<'EOF'
require('./settings')
EOF
}

record_go() {
  record go-panic job.go 'go run job.go' <<'EOF'
package main
func main() { var rows []int; println(rows[3]) }
EOF
  record go-nil job.go 'go run job.go' <<'EOF'
package main
type order struct{ total int }
func main() { var last *order; println(last.total) }
EOF
  record go-deadlock job.go 'go run job.go' <<'EOF'
package main
func main() { <-make(chan int) }
EOF
  record go-log job.go 'go run job.go' <<'EOF'
package main
import ("log"; "os")
func main() { log.Print("starting"); _, err := os.Open("orders.csv"); log.Fatal(err) }
EOF
}

record_rust() {
  record rust-panic job.rs 'rustc job.rs && RUST_BACKTRACE=0 ./job' <<'EOF'
fn main() { "n/a".parse::<u32>().expect("the row count is a number"); }
EOF
  record rust-backtrace job.rs 'rustc job.rs && RUST_BACKTRACE=1 ./job' <<'EOF'
fn main() { panic!("the ledger is off by 3 cents"); }
EOF
  record rust-result job.rs 'rustc job.rs && ./job' <<'EOF'
fn main() -> std::io::Result<()> { std::fs::read("orders.csv").map(|_| ()) }
EOF
}

record_shell() {
  record shell-missing job.sh 'sh job.sh' <<'EOF'
set -e
trap 'echo "removing temporary files"' EXIT
echo "starting the backup"
pg_dumb orders
EOF
  record shell-trace job.sh 'bash job.sh' <<'EOF'
set -ex
trap 'rm -f orders.tmp' EXIT
cp orders.csv orders.tmp
EOF
  record shell-tar job.sh 'sh job.sh' <<'EOF'
tar cf backup.tar orders || { echo "Backup failed"; exit 1; }
EOF
  record shell-make Makefile 'make' <<'EOF'
export: ; @python3 -c 'import pandsa'
EOF
}

record_psql() {
  record psql-table job.sql 'psql -X -v ON_ERROR_STOP=1 -f job.sql' <<'EOF'
drop table if exists staging;
select * from orders;
EOF
  record psql-transaction job.sql 'psql -X -f job.sql' <<'EOF'
begin;
create temporary table orders (id int primary key);
insert into orders values (1), (1);
analyze orders;
commit;
EOF
  record psql-connection job.sql 'psql -X -h "$PWD" -f job.sql' < /dev/null
}

record_dbt() {
  export DBT_SEND_ANONYMOUS_USAGE_STATS=false
  mkdir models
  echo '{name: shop, profile: shop}' > dbt_project.yml
  echo 'shop: {target: dev, outputs: {dev: {type: duckdb, path: shop.duckdb}}}' > profiles.yml
  record dbt-model models/orders.sql 'dbt run' <<< 'select * from raw_orders'
  record dbt-compilation models/orders.sql 'dbt run' <<< "select * from {{ ref('payments') }}"
  echo 'models: [{name: orders, columns: [{name: id, data_tests: [not_null]}]}]' > models/schema.yml
  record dbt-test models/orders.sql 'dbt build' <<< 'select null as id'
}

for language in ${*:-python java node go rust shell psql dbt}; do
  "record_$language"
done
