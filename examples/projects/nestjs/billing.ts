// A NestJS microservice that answers each order with an invoice.
import { Controller, Inject, Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import {
  type ClientKafkaProxy,
  ClientsModule,
  EventPattern,
  type KafkaOptions,
  Payload,
  Transport,
} from '@nestjs/microservices'
import { lastValueFrom } from 'rxjs'

@Controller()
class BillingController {
  constructor(@Inject('KAFKA') private readonly kafka: ClientKafkaProxy) {}

  @EventPattern('orders')
  async bill(@Payload() order: { id: string; price: number; quantity: number }) {
    if (order.quantity === 0) return
    const invoice = { key: order.id, value: { total: order.price * order.quantity } }
    await lastValueFrom(this.kafka.emit('invoices', invoice))
  }
}

@Module({ controllers: [BillingController] })
class BillingModule {}

export async function startBilling(brokers: string[]) {
  const client = { brokers }
  const producer = ClientsModule.register([
    { name: 'KAFKA', transport: Transport.KAFKA, options: { client, producerOnlyMode: true } },
  ])
  const app = await NestFactory.createMicroservice<KafkaOptions>(
    { module: BillingModule, imports: [producer] },
    {
      transport: Transport.KAFKA,
      // Closing the application waits for the last fetch, by default up to five seconds.
      options: { client, consumer: { groupId: 'billing', maxWaitTimeInMs: 100 } },
      logger: ['error'],
    },
  )
  await app.listen()
  return app
}
