use etcd_client::*;

async fn swap(client: &mut Client, value: &str) -> Result<bool, Error> {
    let txn = Txn::new()
        .when([Compare::value("rust/a", CompareOp::Equal, "1")])
        .and_then([TxnOp::put("rust/a", value, None)]);
    Ok(client.txn(txn).await?.succeeded())
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Error> {
    let mut client = Client::connect([std::env::args().nth(1).unwrap()], None).await?;
    let first = client.put("rust/a", "1", None).await?.header().unwrap().revision();
    println!("swapped {} {}", swap(&mut client, "2").await?, swap(&mut client, "3").await?);
    let lease = client.lease_grant(2, None).await?.id();
    client.put("rust/b", "4", Some(PutOptions::new().with_lease(lease))).await?;
    print!("listed");
    for pair in client.get("rust/", Some(GetOptions::new().with_prefix())).await?.kvs() {
        print!(" {}", pair.value_str()?);
    }
    print!("\nwatched");
    let options = WatchOptions::new().with_prefix().with_start_revision(first);
    let mut stream = client.watch("rust/", Some(options)).await?;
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
