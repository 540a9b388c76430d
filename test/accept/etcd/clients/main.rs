use etcd_client::*;

// The library sends each call to a random endpoint, even to one that is down.
macro_rules! retry {
    ($call:expr) => {
        loop {
            match $call.await {
                Err(Error::GRpcStatus(status)) if status.message().contains("connect error") => {}
                result => break result?,
            }
        }
    };
}

async fn swap(client: &mut Client, value: &str) -> Result<bool, Error> {
    let txn = Txn::new()
        .when([Compare::value("rust/a", CompareOp::Equal, "1")])
        .and_then([TxnOp::put("rust/a", value, None)]);
    Ok(retry!(client.txn(txn.clone())).succeeded())
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Error> {
    let mut client = Client::connect(std::env::args().skip(1).collect::<Vec<_>>(), None).await?;
    let first = retry!(client.put("rust/a", "1", None)).header().unwrap().revision();
    println!("swapped {} {}", swap(&mut client, "2").await?, swap(&mut client, "3").await?);
    let lease = retry!(client.lease_grant(2, None)).id();
    retry!(client.put("rust/b", "4", Some(PutOptions::new().with_lease(lease))));
    print!("listed");
    for pair in retry!(client.get("rust/", Some(GetOptions::new().with_prefix()))).kvs() {
        print!(" {}", pair.value_str()?);
    }
    print!("\nwatched");
    let options = WatchOptions::new().with_prefix().with_start_revision(first);
    let mut stream = retry!(client.watch("rust/", Some(options.clone())));
    while let Some(response) = stream.message().await? {
        for event in response.events() {
            if event.event_type() == EventType::Delete {
                println!(" gone");
                return Ok(());
            }
            print!(" {}", event.kv().unwrap().value_str()?);
        }
    }
    Ok(())
}
