"""A Spark application that takes the steps named in its arguments. It catches the error of a step that ends in `?`."""

import sys

from pyspark.sql import SparkSession
from pyspark.sql import functions as sql

spark = SparkSession.builder.appName("nightly").getOrCreate()
rows = spark.range(100, numPartitions=2).withColumn("account", sql.col("id") % 3)


def take(step):
    if step == "write":
        rows.write.mode("overwrite").parquet("out/orders")
    elif step == "error":
        checked = rows.withColumn("checked", sql.assert_true(sql.col("id") < 50, "the ledger does not balance"))
        checked.select("id", sql.col("checked").cast("string")).write.mode("overwrite").parquet("out/ledger")
    elif step == "shuffle":
        totals = rows.groupBy("account").count()
        checked = totals.withColumn("checked", sql.assert_true(sql.col("count") < 5, "an account has too many rows"))
        checked.select("account", sql.col("checked").cast("string")).write.mode("overwrite").parquet("out/totals")
    elif step == "later":  # The first task writes its rows, and only the second one fails.
        ranges = rows.repartitionByRange(2, "id")
        checked = ranges.withColumn("checked", sql.assert_true(sql.col("id") < 90, "a late row is wrong"))
        checked.select("id", sql.col("checked").cast("string")).write.mode("overwrite").parquet("out/ranges")
    elif step == "exists":
        rows.write.parquet("out/orders")
    elif step == "missing":
        spark.read.parquet("in/orders").write.parquet("out/copy")
    else:
        sys.exit(f"there is no step named {step}")


for argument in sys.argv[1:]:
    try:
        take(argument.rstrip("?"))
    except Exception:
        if not argument.endswith("?"):
            raise
spark.stop()
