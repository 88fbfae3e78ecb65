//! Makes the calls that standard input names. `chaos/program.ts` describes the lines.

use tikv_client::{BoundRange, KvPair, RawClient, Transaction, TransactionClient};
use tokio::io::{AsyncBufReadExt, BufReader, stdin};
use tokio::sync::Mutex;

use crate::Result;
use crate::transactions::{Mode, begin, lock, snapshot};

/// The transaction of the latest `begin`.
static OPEN: Mutex<Option<Transaction>> = Mutex::const_new(None);

pub async fn serve<Client, Call>(client: Client, call: fn(Client, Vec<String>) -> Call) -> Result
where
    Client: Clone,
    Call: Future<Output = Result<String>> + Send + 'static,
{
    println!("0 ok");
    let mut lines = BufReader::new(stdin()).lines();
    while let Some(line) = lines.next_line().await? {
        let mut words: Vec<String> = line.split(' ').map(String::from).collect();
        let number = words.remove(0);
        let task = tokio::spawn(call(client.clone(), words));
        tokio::spawn(async move {
            match task.await.unwrap_or_else(|panic| Err(panic.into())) {
                Ok(answer) => println!("{number} {answer}"),
                Err(error) => println!("{number} unknown {error:?}"),
            }
        });
    }
    Ok(())
}

fn found(pairs: impl IntoIterator<Item = KvPair>) -> String {
    let text = |bytes: Vec<u8>| String::from_utf8_lossy(&bytes).into_owned();
    let word = |KvPair(key, value)| format!(" {}={}", text(key.into()), text(value));
    format!("ok{}", pairs.into_iter().map(word).collect::<String>())
}

fn found_at(key: &str, value: Option<Vec<u8>>) -> String {
    found([KvPair::new(key.to_owned(), value.unwrap_or_default())])
}

fn range(words: &[String]) -> BoundRange {
    (words[1].clone(), words.get(2).cloned()).into()
}

pub async fn raw(client: RawClient, words: Vec<String>) -> Result<String> {
    let word = |index: usize| words[index].clone();
    match words[0].as_str() {
        "get" => return Ok(found_at(&words[1], client.get(word(1)).await?)),
        "batch-get" => return Ok(found(client.batch_get(words[1..].to_vec()).await?)),
        "scan" => return Ok(found(client.scan(range(&words), 1000).await?)),
        "scan-reverse" => return Ok(found(client.scan_reverse(range(&words), 1000).await?)),
        "put" => client.put(word(2), word(1)).await?,
        "delete" => client.delete(word(1)).await?,
        "batch-put" => {
            let pairs: Vec<_> = (2..words.len()).map(|i| (word(i), word(1))).collect();
            client.batch_put(pairs).await?
        }
        _ => {
            let expected = words.get(3).cloned().map(String::into_bytes);
            let atomic = client.with_atomic_for_cas();
            if let (value, false) = atomic.compare_and_swap(word(2), expected, word(1)).await? {
                return Ok(found_at(&words[2], value));
            }
        }
    }
    Ok("ok".into())
}

pub async fn transactional(client: TransactionClient, words: Vec<String>) -> Result<String> {
    match words[0].as_str() {
        "append" => return append(&client, &words[1], &words[2], &words[3..]).await,
        "begin" => {
            let txn = begin(&client, mode_of(&words[1])).await?;
            *OPEN.lock().await = Some(txn);
            return Ok("ok".into());
        }
        "then" => return step(&words[1..]).await,
        "cleanup-locks" => {
            let now = client.current_timestamp().await?;
            let options = Default::default();
            client.cleanup_locks(range(&words), &now, options).await?;
            return Ok("ok".into());
        }
        _ => {}
    }
    let word = |index: usize| words[index].clone();
    let mut reader = snapshot(&client, client.current_timestamp().await?);
    Ok(match words[0].as_str() {
        "get" => found_at(&words[1], reader.get(word(1)).await?),
        "batch-get" => found(reader.batch_get(words[1..].to_vec()).await?),
        "scan-reverse" => found(reader.scan_reverse(range(&words), 1000).await?),
        _ => found(reader.scan(range(&words), 1000).await?),
    })
}

async fn step(words: &[String]) -> Result<String> {
    let word = |index: usize| words[index].clone();
    let mut open = OPEN.lock().await;
    let txn = open.as_mut().ok_or("no transaction has begun")?;
    match words[0].as_str() {
        "get" => return Ok(found_at(&words[1], txn.get(word(1)).await?)),
        "put" => txn.put(word(2), word(1)).await?,
        "insert" => txn.insert(word(2), word(1)).await?,
        "delete" => txn.delete(word(1)).await?,
        "rollback" => txn.rollback().await?,
        _ => _ = txn.commit().await?,
    }
    Ok("ok".into())
}

fn mode_of(how: &str) -> Mode {
    Mode {
        pessimistic: how.contains("pessimistic"),
        async_commit: how.contains("async"),
        one_phase: how.contains("one-phase"),
    }
}

async fn append(
    client: &TransactionClient,
    how: &str,
    suffix: &str,
    keys: &[String],
) -> Result<String> {
    let mode = mode_of(how);
    let mut txn = begin(client, mode).await?;
    if how == "blind" {
        for key in keys {
            txn.put(key.clone(), suffix.to_owned()).await?;
        }
    } else if let Err(error) = fill(&mut txn, mode, suffix, keys).await {
        let _ = txn.rollback().await;
        return Ok(format!("failed {error:?}"));
    }
    txn.commit().await?;
    Ok("ok".into())
}

async fn fill(txn: &mut Transaction, mode: Mode, suffix: &str, keys: &[String]) -> Result {
    for key in keys {
        let value = match mode.pessimistic {
            true => lock(txn, key.as_bytes()).await?,
            false => txn.get(key.clone()).await?,
        };
        let longer = [&value.unwrap_or_default(), suffix.as_bytes()].concat();
        txn.put(key.clone(), longer).await?;
    }
    Ok(())
}
